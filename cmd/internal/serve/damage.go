package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// generatedFiles returns the files that the supervisor writes again if they are missing.
func generatedFiles(dir string) []string {
	return []string{filepath.Join(dir, recordFile), File(dir, conf.Node), File(dir, conf.Sentinel), File(dir, conf.Proxy)}
}

// findDamage returns the first of the generated files that is damaged, and an error with the remedy.
func findDamage(dir string) (file string, _ error) {
	for _, file := range generatedFiles(dir) {
		if err := verify(file); dir != "" && errors.Is(err, conf.ErrDamaged) {
			return file, fmt.Errorf("%w. Move it aside and start again, which generates it; then set the users and settings again that commands had saved in it", err)
		}
	}
	return "", nil
}

func verify(file string) error {
	if filepath.Base(file) == recordFile {
		return conf.ReadCheckedJSON(file, new(record))
	}
	if text, err := conf.ReadText(file); err != nil || text == header || hasSettings(file) { // a crash after createMissing leaves only the header
		return err
	}
	return fmt.Errorf("%s: %w: it is empty, or invalid TOML", file, conf.ErrDamaged)
}

func hasSettings(file string) bool {
	entries, _ := conf.ReadEntries(file) // a syntax error leaves none
	return len(entries) > 0
}

// savedLogins matches the lines without which a sentinel may admit more clients. A node gets its users from the group.
var savedLogins = regexp.MustCompile(`(?m)^(user|requirepass) = `)

// setDamagedAside removes the damaged generated files, because after a power failure the other machines may wait for this
// one's node. It keeps copies where the sentinel reports them. It refuses if the machine has no others, or if the file
// shows users that only this machine has.
func (m *machine) setDamagedAside(ctx context.Context, dir string) error {
	file, damage := findDamage(dir)
	if damage == nil || len(recall(dir).machines) < 2 {
		return damage
	}
	lock, err := supervise.LockDir(ctx, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	for ; damage != nil; file, damage = findDamage(dir) {
		content, err := os.ReadFile(file)
		if err != nil || file == File(dir, conf.Sentinel) && savedLogins.Match(content) {
			return damage
		}
		name := filepath.Base(file)
		folder, err := conf.SetAside(componentDir(dir, conf.Sentinel), name, func(folder string) error {
			if err := conf.WriteAtomic(filepath.Join(folder, name), content, 0o600); err != nil { // the folder may be on another disk
				return err
			}
			return os.Remove(file)
		})
		if err != nil {
			return fmt.Errorf("%w. The automatic repair has failed: %w", damage, err)
		}
		m.log.Warn("A damaged file is generated again, without the settings that commands had saved in it", "file", file, "folder", folder)
	}
	return nil
}
