package member

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// Mark is file system metadata that distinguishes a file from every copy of it. A file stores its own
// Mark in its content, so a mismatch reveals a copy. The zero Mark means that the file has stored
// none.
type Mark struct {
	Inode uint64 `json:"inode,omitempty"`
	Born  string `json:"born,omitempty"` // creation time of the file in RFC 3339 format; "" if the file system records none
	// Volume is the ID of the file system, or "" if that ID may change between mounts. It reveals
	// btrfs and ZFS snapshots, whose files keep their inodes and creation times but have a different
	// file system ID.
	Volume string `json:"volume,omitempty"`
}

// MarkOf returns the metadata that distinguishes an open file from its copies.
func MarkOf(f *os.File) (Mark, error) {
	var s unix.Statx_t
	fd := int(f.Fd())
	if err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &s); err != nil {
		return Mark{}, fmt.Errorf("statx %s: %w", f.Name(), err)
	}
	m := Mark{Inode: s.Ino, Volume: volumeOf(fd)}
	if s.Mask&unix.STATX_BTIME != 0 {
		m.Born = time.Unix(s.Btime.Sec, int64(s.Btime.Nsec)).UTC().Format(time.RFC3339Nano)
	}
	return m, nil
}

// volumeOf returns the id of the file system of an open file. It returns "" for file systems whose
// id may change from one mount to the next: XFS, for example, makes it from the device's number.
func volumeOf(fd int) string {
	const zfs = 0x2fc12fc1
	var s unix.Statfs_t
	if unix.Fstatfs(fd, &s) != nil {
		return ""
	}
	switch int64(s.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, zfs:
		return fmt.Sprintf("%08x%08x", uint32(s.Fsid.Val[0]), uint32(s.Fsid.Val[1]))
	}
	return ""
}

// Proves reports whether m has enough metadata to tell the original file from a copy. That requires
// the file's creation time, because another file system may give a copy the same inode number.
func (m Mark) Proves() bool { return m.Born != "" }

// Read decodes a JSON file into v and returns the file's current Mark (inode, creation time and file
// system ID). To detect a copied file, the caller compares the result with the Mark stored in the
// JSON.
func Read(file string, v any) (Mark, error) {
	f, err := os.Open(file)
	if err != nil {
		return Mark{}, err
	}
	defer f.Close()
	data, err := io.ReadAll(f)
	if err == nil {
		err = json.NewDecoder(strings.NewReader(conf.DecodeText(data))).Decode(v)
	}
	if err != nil {
		return Mark{}, fmt.Errorf("reading %s: %w", file, err)
	}
	return MarkOf(f)
}

// Write replaces a file durably. It passes the new file's identifying metadata to the callback
// "content", and writes the callback's result to the file as JSON.
func Write(file string, content func(Mark) any) error {
	return conf.ReplaceFile(file, 0o600, func(temp *os.File) error {
		m, err := MarkOf(temp)
		if err != nil {
			return err
		}
		return json.NewEncoder(temp).Encode(content(m))
	})
}
