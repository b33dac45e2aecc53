package reach

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/BurntSushi/toml"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// The configuration file and the WorkingDirectory of the packaged systemd unit.
const (
	UnitFile = "/etc/holdfast/holdfast.toml"
	UnitHome = "/var/lib/holdfast"
)

// UnitDir returns the directory of holdfast serve under the packaged systemd unit.
func UnitDir() string { return unitDir(UnitFile, UnitHome) }

// unitDir returns the dir that file sets, unless the service has yet to move there from the default directory.
func unitDir(file, home string) string {
	dir, usual := dirIn(file), filepath.Join(home, supervise.DefaultDir)
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(home, dir)
	}
	if _, err := os.Stat(serve.File(dir, conf.Proxy)); !supervise.Runs(dir) && (supervise.Runs(usual) || errors.Is(err, fs.ErrNotExist)) {
		return usual
	}
	return filepath.Clean(dir)
}

// dirIn reads each line by itself, so that a mistake in another line does not hide a running group.
func dirIn(file string) string {
	text, _ := conf.ReadText(file) // ExplainUnit reports the error
	for line := range strings.Lines(text) {
		var set struct{ Dir *string }
		if _, err := toml.Decode(line, &set); err == nil && set.Dir != nil {
			return *set.Dir
		} else if err == nil && strings.HasPrefix(strings.TrimSpace(line), "[") {
			break
		}
	}
	return supervise.DefaultDir
}

// ExplainUnit says why the systemd unit's group was not found. other is why no other group was.
func ExplainUnit(other error) error {
	entries, err := conf.ReadEntries(UnitFile)
	_, errDir := os.Stat(serve.File(UnitDir(), conf.Proxy))
	for _, err := range []error{err, errDir} {
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%w: run the command as root or as the user of holdfast serve", err)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return other
	}
	if err == nil && len(entries) == 0 {
		return fmt.Errorf("holdfast serve is not set up in %s, and no other group was found: %w", UnitFile, other)
	}
	return fmt.Errorf("holdfast serve has not started in the dir of %s: see systemctl status holdfast and journalctl -u holdfast, "+
		"or select another group with --dir or --file", UnitFile)
}
