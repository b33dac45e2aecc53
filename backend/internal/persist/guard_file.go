package persist

import (
	"io"
	"syscall"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/format/aof"
)

// guardedFile is a file that the node has found at its start, or has created. The mutex of its guardedDisk guards it.
type guardedFile struct {
	path    string
	stamp   datadir.Stamp
	writers int  // while the node writes to the file, only its identity counts; an aof.Log checks its length
	lost    bool // the content is foreign, whatever the stamp says
}

// isLost reports whether the file is no longer as the node has left it.
func (f *guardedFile) isLost() bool {
	if f.lost {
		return true
	}
	now := f.stamp.Refresh(f.path)
	if !now.SameFile(f.stamp) || f.writers == 0 && !now.SameVersion(f.stamp) {
		return true
	}
	f.stamp = now
	return false
}

// systemFile is a file of the operating system. An aof.Log uses these further methods if a file has them.
type systemFile interface {
	aof.File
	io.Seeker
	syscall.Conn
}

// releasingFile reports when it is closed. From then on, any change to the file is another program's.
type releasingFile struct {
	systemFile
	release func(overwritten bool)
}

// Close implements aof.File. The node writes only at the end, so the file must end at the descriptor's position.
func (f releasingFile) Close() error {
	position, _ := f.Seek(0, io.SeekCurrent)
	end, err := f.Seek(0, io.SeekEnd)
	f.release(err == nil && end != position)
	return f.systemFile.Close()
}
