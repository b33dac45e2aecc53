package check

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"holdfast/backend/internal/format/aof"
	"holdfast/conf"
)

// accept gives the files new checksums. It changes nothing unless all are well-formed.
func (l *listing) accept() error {
	var trial, final aof.Acceptor
	for _, file := range l.files {
		if err := copyAccepted(&trial, io.Discard, file); err != nil {
			return err
		}
	}
	if err := disprove(l.name); err != nil {
		return err
	}
	for _, file := range l.files {
		if err := replace(file.name, func(out *os.File) error { return copyAccepted(&final, out, file) }); err != nil {
			return err
		}
	}
	if l.manifest == nil {
		return nil
	}
	return l.writeManifest(l.files)
}

func copyAccepted(a *aof.Acceptor, out io.Writer, of part) error {
	_, size, file, err := open(of.name, nil)
	if err != nil {
		return err
	}
	defer file.Close()
	of.Data = io.NewSectionReader(file, 0, size)
	err = a.Copy(out, of.Input)
	if f, ok := errors.AsType[*aof.Fault](err); ok {
		return fmt.Errorf("%w. Remove only whole commands and transactions, and keep the CRLF line endings",
			&Fault{File: of.name, Offset: f.At, Good: f.Good, Err: f.Err})
	}
	return err
}

// writeManifest replaces the manifest by one that lists these files, with the sizes that they have now.
func (l *listing) writeManifest(files []part) error {
	m := aof.Manifest{History: l.manifest.History}
	for i, file := range files {
		stat, err := os.Stat(file.name)
		if err != nil {
			return err
		}
		if file.Size = 0; i < len(files)-1 {
			file.Size = stat.Size()
		}
		if file.Kind == aof.Base {
			m.Base = &file.Part
		} else {
			m.Incr = append(m.Incr, file.Part)
		}
	}
	return replace(l.name, func(out *os.File) error {
		_, err := out.Write(m.Format())
		return err
	})
}

// replace atomically replaces a file. It keeps the owner and the permissions, so that the node can still use it.
func replace(name string, write func(*os.File) error) error {
	stat, err := os.Stat(name)
	if err != nil {
		return err
	}
	owner := stat.Sys().(*syscall.Stat_t)
	return conf.ReplaceFile(name, stat.Mode().Perm(), func(out *os.File) error {
		return errors.Join(conf.SetOwner(out, int(owner.Uid), int(owner.Gid)), write(out))
	})
}
