package datadir

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// Mark is a conf.FileMark as a node's files store it. A file stores its own Mark, so a mismatch reveals a
// copy. The zero Mark means that the file has stored none.
type Mark struct {
	Inode  uint64 `json:"inode,omitempty"`
	Born   string `json:"born,omitempty"` // in RFC 3339 format
	Volume string `json:"volume,omitempty"`
}

func markOf(file string) (Mark, error) {
	own, err := conf.MarkOf(file)
	m := Mark{Inode: own.Inode, Volume: own.Volume}
	if !own.Born.IsZero() {
		m.Born = own.Born.Format(time.RFC3339Nano)
	}
	return m, err
}

// Proves reports whether m has enough metadata to tell the original file from a copy. That requires
// the file's creation time, because another file system may give a copy the same inode number.
func (m Mark) Proves() bool { return m.Born != "" && !m.bornIn1970() }

// ShowsCopy reports whether a file that has stored the mark m, and now has the mark own, is not the original. If the file
// system cannot tell, it is neither shown to be a copy nor proved to be the original.
func (m Mark) ShowsCopy(own Mark) bool { return m.showsCopy(own, RenumbersInodes()) }

func (m Mark) showsCopy(own Mark, renumbered bool) bool {
	cannotTell := renumbered && m.bornIn1970() && own.bornIn1970()
	return m != own && !cannotTell
}

// RenumbersInodes reports whether the kernel is gVisor, which numbers the inodes anew at each start. The creation time
// 1970 does not show that, because file systems with lasting numbers report it too. Every gVisor has the same build date.
func RenumbersInodes() bool {
	var u unix.Utsname
	return unix.Uname(&u) == nil && unix.ByteSliceToString(u.Version[:]) == "#1 SMP Sun Jan 10 15:06:54 PST 2016"
}

func (m Mark) bornIn1970() bool {
	born, err := time.Parse(time.RFC3339Nano, m.Born)
	return err == nil && conf.FileMark{Born: born}.BornIn1970()
}

// Read decodes a JSON file into v and returns the file's current Mark (inode, creation time and file
// system ID). To detect a copied file, the caller compares the result with the Mark stored in the
// JSON.
func Read(file string, v any) (Mark, error) {
	if err := conf.ReadCheckedJSON(file, v); err != nil {
		return Mark{}, err
	}
	return markOf(file)
}

// Write replaces a file durably. It passes the new file's identifying metadata to the callback
// "content", and writes the callback's result to the file as JSON.
func Write(file string, content func(Mark) any) error {
	return conf.ReplaceFile(file, 0o600, func(temp *os.File) error {
		m, err := markOf(temp.Name())
		if err != nil {
			return err
		}
		_, err = temp.Write(conf.CheckedJSON(content(m)))
		return err
	})
}
