package conf

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// WriteText replaces the content of a text file that belongs to the operator. Symbolic links, permissions, encoding and line
// endings are preserved, and so is the owner if this process may set it. A missing file is created with mode 0600.
// A file that everybody can read becomes private if the text holds a password.
//
// The replacement is atomic, unless the file is a mount point or its directory is read-only. Such a file is overwritten in
// place.
func WriteText(file, text string) error { return writeText(file, text, always) }

// ReplaceText is like WriteText, but returns an EditedError if the file has neither the text that was read nor the new one.
func ReplaceText(file, read, text string) error {
	return writeText(file, text, func() error {
		now, err := readOrEmpty(file)
		if err == nil && !sameText(now, read) && !sameText(now, text) {
			return &EditedError{file}
		}
		return err
	})
}

// sameText ignores line endings, because WriteText converts them.
func sameText(a, b string) bool {
	return strings.ReplaceAll(a, "\r\n", "\n") == strings.ReplaceAll(b, "\r\n", "\n")
}

// updateText passes a file through change. It starts again if another process writes the file meanwhile.
func updateText(file string, read, change func(string) (string, error)) error {
	for attempt := 1; ; attempt++ {
		original, err := read(file)
		if err != nil {
			return fmt.Errorf("rewriting %s: %w", file, err)
		}
		text, err := change(original)
		if err != nil || text == original {
			return err
		}
		if err := ReplaceText(file, original, text); !IsEdited(err) || attempt == 5 {
			return err
		}
	}
}

// readOrEmpty is like ReadText, but a missing file counts as empty.
func readOrEmpty(file string) (string, error) {
	text, err := ReadText(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return text, err
}

func writeText(file, text string, check func() error) error {
	target, err := filepath.EvalSymlinks(file)
	if errors.Is(err, fs.ErrNotExist) {
		return WriteAtomic(file, []byte(text), 0o600)
	}
	if err != nil {
		return err
	}
	info, err := os.Stat(target)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("writing %s: not a regular file", file)
	}
	old, err := os.ReadFile(target)
	if err = cmp.Or(err, check()); err != nil {
		return err
	}
	_, format := decodeText(old)
	data := format.encode(text)
	mode := modeFor(text, info.Mode().Perm())
	if err = replaceText(target, info, mode, string(data), check); err == nil && strings.HasPrefix(text, generatedHeader) {
		saveCopy(file)
	}
	if errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		_ = os.Chmod(target, mode) // fails unless we own the file; the next start then warns that a password is readable
		return overwrite(target, len(old), data)
	}
	return err
}

func replaceText(file string, owner fs.FileInfo, mode os.FileMode, text string, check func() error) error {
	return replaceIf(file, mode, func(temp *os.File) error {
		copyOwner(temp, owner)
		_, err := temp.WriteString(withHeaderChecksum(temp.Name(), text))
		return err
	}, check)
}

// copyOwner gives a file the owning group and user of another file, ignoring errors. It sets the two
// separately, because an unprivileged process may be allowed to set only the group.
func copyOwner(to *os.File, from fs.FileInfo) {
	if owner, ok := from.Sys().(*syscall.Stat_t); ok {
		_ = SetOwner(to, -1, int(owner.Gid))
		_ = SetOwner(to, int(owner.Uid), -1)
	}
}

// overwrite replaces the content of a file in place. It extends the file first, so that a full disk leaves the old content.
func overwrite(file string, oldSize int, data []byte) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if len(data) > oldSize {
		if _, err := f.WriteAt(data[oldSize:], int64(oldSize)); err != nil {
			return errors.Join(err, f.Truncate(int64(oldSize)))
		}
	}
	if _, err := f.WriteAt(data, 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(data))), f.Sync())
}
