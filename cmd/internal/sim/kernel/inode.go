package kernel

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// inode replaces the attributes of a file that would show the host's clock, or differ between runs.
type inode struct {
	number         uint64
	born, modified time.Time
}

var (
	inodes    = map[uint64]*inode{} // by the host's number
	lastInode uint64
)

func newInode(host uint64) {
	lastInode++
	inodes[host] = &inode{lastInode, time.Now(), time.Now()}
}

func inodeOf(host uint64) *inode {
	if inodes[host] == nil {
		newInode(host)
	}
	return inodes[host]
}

// hostInode returns the host's number for the path of a resolved call, or 0 if there is no such file.
func (c call) hostInode() uint64 {
	var s unix.Stat_t
	c.trap, c.pointers[2] = unix.SYS_NEWFSTATAT, unsafe.Pointer(&s)
	c.with(3, 0).host()
	return s.Ino
}

func statPath(c call) int { return translateStat(onPath(c), argument[unix.Stat_t](c, 2)) }

func translateStat(result int, s *unix.Stat_t) int {
	if result == 0 {
		i := inodeOf(s.Ino)
		modified := unix.NsecToTimespec(i.modified.UnixNano())
		s.Dev, s.Ino, s.Atim, s.Mtim, s.Ctim = 1, i.number, modified, modified, modified
	}
	return result
}

// statx tells only what identifies a file.
func statx(c call) int {
	number := c.resolve(0).hostInode()
	if number == 0 {
		return fail(unix.ENOENT)
	}
	i := inodeOf(number)
	*argument[unix.Statx_t](c, 4) = unix.Statx_t{
		Mask: unix.STATX_INO | unix.STATX_BTIME | unix.STATX_MNT_ID, Ino: i.number, Mnt_id: 1,
		Btime: unix.StatxTimestamp{Sec: i.born.Unix(), Nsec: uint32(i.born.Nanosecond())},
	}
	return 0
}
