package kernel

import (
	"io/fs"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// inode is a file or directory. It replaces the attributes that would show the host's clock or differ between runs, and
// knows what is durable.
type inode struct {
	number         uint64
	born, modified time.Time
	mode           fs.FileMode

	disk  *disk             // nil if no power cut concerns it: below /mnt and /proc, or without a name
	names map[string]*inode // the durable ones of a directory
	content

	readFaults, failedSyncs int
}

var (
	inodes    = map[uint64]*inode{} // by the host's number
	lastInode uint64
)

func newInode(host unix.Stat_t) *inode {
	lastInode++
	i := &inode{number: lastInode, born: time.Now(), modified: time.Now(), mode: fs.FileMode(host.Mode).Perm()}
	if host.Mode&unix.S_IFMT == unix.S_IFDIR {
		i.names = map[string]*inode{}
	}
	inodes[host.Ino] = i
	return i
}

func inodeOf(host unix.Stat_t) *inode {
	if i := inodes[host.Ino]; i != nil || host.Ino == 0 {
		return i
	}
	return newInode(host)
}

func (i *inode) isDir() bool { return i.names != nil }

func (i *inode) wrote(w write) {
	if i.modified = time.Now(); i.disk != nil {
		i.pending = append(i.pending, w)
	}
}

// inode returns the file at the path of a resolved call, or nil.
func (c call) inode() *inode { return inodeOf(c.hostStat()) }

func (c call) hostStat() (s unix.Stat_t) {
	c.trap, c.pointers[2] = unix.SYS_NEWFSTATAT, unsafe.Pointer(&s)
	c.with(3, unix.AT_EMPTY_PATH|unix.AT_SYMLINK_NOFOLLOW).host()
	return s
}

func statPath(c call) int { return translateStat(onPath(c), argument[unix.Stat_t](c, 2)) }

func translateStat(result int, s *unix.Stat_t) int {
	if result == 0 {
		i := inodeOf(*s)
		modified := unix.NsecToTimespec(i.modified.UnixNano())
		s.Dev, s.Ino, s.Atim, s.Mtim, s.Ctim = 1, i.number, modified, modified, modified
	}
	return result
}

// statx tells only what identifies a file.
func statx(c call) int {
	i := c.resolve(0).inode()
	if i == nil {
		return fail(unix.ENOENT)
	}
	*argument[unix.Statx_t](c, 4) = unix.Statx_t{
		Mask: unix.STATX_INO | unix.STATX_BTIME | unix.STATX_MNT_ID, Ino: i.number, Mnt_id: 1,
		Btime: unix.StatxTimestamp{Sec: i.born.Unix(), Nsec: uint32(i.born.Nanosecond())},
	}
	return 0
}
