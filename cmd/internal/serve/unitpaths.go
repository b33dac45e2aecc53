package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file explains what the systemd unit's user and sandbox do to a path.

var errPrivate = errors.New("the service has a private /tmp, which other programs cannot see: use /run/holdfast/serve or /var/log/holdfast")

func underUnit() bool { return os.Getenv("STATE_DIRECTORY") != "" }

// privateTmps returns the directories that PrivateTmp has replaced for this process.
func privateTmps() (dirs []string) {
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	for _, m := range regexp.MustCompile(`/systemd-private-\S+ (/\S+)`).FindAllStringSubmatch(string(mounts), -1) {
		dirs = append(dirs, m[1])
	}
	return dirs
}

// topOf returns the one of dirs that contains path, or "".
func topOf(path string, dirs []string) string {
	for _, dir := range dirs {
		if strings.HasPrefix(path+"/", dir+"/") {
			return dir
		}
	}
	return ""
}

// checkLasting returns an error for a directory that the unit makes temporary.
func checkLasting(dir string) error {
	if top := topOf(dir, append(privateTmps(), filepath.SplitList(os.Getenv("RUNTIME_DIRECTORY"))...)); top != "" {
		return fmt.Errorf("systemd deletes what the service keeps in %s at every stop: choose another directory", top)
	}
	return nil
}

// hiddenPath matches the paths for which the unit's ProtectHome and PrivateTmp show the service something else.
var hiddenPath = regexp.MustCompile(`^/(home|root|tmp|var/tmp)/`)

// advised adds what to do to an error about a path that the service's user or sandbox may have caused.
func advised(err error) error {
	e, ok := errors.AsType[*fs.PathError](err)
	switch {
	case !ok:
	case hiddenPath.MatchString(e.Path) && underUnit() && e.Err != unix.EROFS:
		return fmt.Errorf("%w; the systemd unit hides /home, /root, /tmp and /var/tmp: choose another place", err)
	case e.Err == unix.EROFS:
		return fmt.Errorf("%w; under systemd, create it for the service's user, run systemctl edit holdfast, and add ReadWritePaths=%s under [Service]", err, e.Path)
	case e.Err == unix.EACCES:
		if info, _ := os.Stat(e.Path); info != nil && info.Mode().IsRegular() {
			return fmt.Errorf("%w; run chown %s %s, or give that user a copy", err, userName(), e.Path)
		}
		return fmt.Errorf("%w; the service runs as the user %s: create a directory for that user", err, userName())
	}
	return err
}

func userName() string {
	id := strconv.Itoa(os.Getuid())
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
