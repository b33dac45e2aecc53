package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// pathWait limits the look at one path. A network file system that hangs, such as the backup's, must not prevent a start.
const pathWait = 2 * time.Second

// checkPaths tries each file and directory that a line names. A component starts without most of them, so only a socket
// gives an error here. plan.check fails for the others that are indispensable.
func (o *options) checkPaths() (warnings []string, _ error) {
	for _, l := range o.lines {
		t := l.targets[0]
		tried := make(chan error, 1)
		go func() { tried <- o.tryPath(t.Name, o.settings.Value(t.Kind, t.Name)) }() // if it hangs, it ends with the check's process
		select {
		case <-time.After(pathWait):
			warnings = append(warnings, fmt.Sprintf("%s: %s: its file system does not answer", l.Place, l.Key))
		case err := <-tried:
			if err == nil {
				continue
			}
			err = &conf.Error{Place: l.Place, Key: l.Key, Err: err}
			if t.Name == "unixsocket" && !errors.Is(err, errPrivate) && mayCreateIn(o.dir, o.dir) == nil { // on a failed disk, the other components should run
				return warnings, err
			}
			warnings = append(warnings, advised(err).Error())
		}
	}
	return warnings, nil
}

// tryPath returns an error if the directive names a path that its component could not use.
func (o *options) tryPath(directive, value string) error {
	switch {
	case value == "":
	case directive == "tls-ca-cert-dir":
		_, err := os.ReadDir(value)
		return err
	case slices.Contains(supervise.Paths, directive), directive == "backup-credentials" && value != "instance" && o.settings.Value(conf.Node, "backup-url") != "":
		return mayUse("read", value, unix.R_OK)
	case directive == hookKey || strings.HasSuffix(directive, "-script"):
		return mayUse("execute", value, unix.X_OK)
	case directive == "logfile" && strings.HasPrefix(value, "/dev/std") && underUnit():
		return errors.New("a systemd service cannot open its standard output: remove the line, and the log goes to the journal")
	case (directive == "logfile" || directive == "pidfile" || directive == "unixsocket") && topOf(value, privateTmps()) != "":
		return errPrivate
	case directive == "logfile" || directive == "pidfile":
		if exists(value) {
			return mayUse("write to", value, unix.W_OK)
		}
		return o.mayCreateFile(value)
	case directive == "unixsocket":
		if value[0] == '@' { // an abstract socket has no file
			return nil
		}
		if info, err := os.Lstat(value); err == nil && info.Mode()&fs.ModeSocket == 0 || len(value) >= len(unix.RawSockaddrUnix{}.Path) {
			return fmt.Errorf("%s is another file, or too long for a socket: choose another path", value)
		}
		return o.mayCreateFile(value)
	case directive == "backup-url":
		if at, _ := conf.ParseBackupURL(value); at.Dir != "" {
			return cmp.Or(mayCreateIn(at.Dir, at.Dir), checkLasting(at.Dir))
		}
	}
	return nil
}

func (o *options) mayCreateFile(name string) (err error) {
	for _, kind := range kinds {
		if err = mayCreateIn(filepath.Dir(name), componentDir(o.dir, kind)); err == nil {
			break
		}
	}
	return err
}

// checkDir returns what keeps the components from storing their data, and whether the start would fail for it.
func (o *options) checkDir() (fatal bool, _ error) {
	err := mayCreateIn(o.dir, o.dir)
	fatal = err != nil && !supervise.StartsDespite(err, o.dir)
	for _, pattern := range []string{"up.lock", "components.lock", "node", "sentinel", "proxy", "node/*", "node/*/*", "sentinel/*"} { // after a copy or a run as root
		names, _ := fs.Glob(os.DirFS(o.dir), pattern)
		for _, name := range names {
			if denied := mayUse("write to", filepath.Join(o.dir, name), unix.R_OK|unix.W_OK); err == nil && errors.Is(denied, fs.ErrPermission) && filepath.Base(name) != "lost+found" {
				fatal, err = strings.HasSuffix(pattern, ".lock"), fmt.Errorf("%v; run chown -R %s %s", denied, userName(), o.dir)
			}
		}
	}
	if err = cmp.Or(err, checkLasting(o.dir)); err != nil {
		return fatal, fmt.Errorf("dir: %w", err)
	}
	return false, nil
}

// mayCreateIn returns an error unless files can be created in dir, once a start has created the directory made.
func mayCreateIn(dir, made string) error {
	dir, _ = filepath.Abs(dir)
	err := unix.Access(dir+"/.", unix.W_OK)
	if rel, _ := filepath.Rel(dir, made); errors.Is(err, fs.ErrNotExist) && filepath.IsLocal(rel) {
		if err = errors.Unwrap(mayCreateIn(filepath.Dir(dir), made)); err != nil {
			return &fs.PathError{Op: "cannot create", Path: dir, Err: err}
		}
	} else if err != nil {
		return &fs.PathError{Op: "cannot write to", Path: dir, Err: err}
	}
	return nil
}

// mayUse returns an error unless path allows the access. What is only read or executed must be a file.
func mayUse(verb, path string, mode uint32) error {
	err := unix.Access(path, mode)
	if info, _ := os.Stat(path); err == nil && info != nil && info.IsDir() && mode&unix.W_OK == 0 {
		err = unix.EISDIR
	}
	if err != nil {
		return &fs.PathError{Op: "cannot " + verb, Path: path, Err: err}
	}
	return nil
}
