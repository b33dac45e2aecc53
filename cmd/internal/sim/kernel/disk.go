package kernel

import (
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// sharedDir is the host's directory that every machine has at /mnt.
const sharedDir = "mnt"

const bootIDFile = "proc/sys/kernel/random/boot_id"

// disk is a machine's file system: a directory of the host, which has what reads show, and a record of what is durable.
type disk struct {
	root  string
	delay time.Duration // of each sync, beyond the usual

	top        *inode
	journal    journal
	syncFaults int
	remembered map[string][]byte // by path
}

func newDisk(name string, addr netip.Addr) *disk {
	d := &disk{root: path.Join("machines", name)}
	d.put("proc/meminfo", "MemTotal: 16777216 kB\nMemAvailable: 15728640 kB\n")
	d.put("proc/self/net/fib_trie", fmt.Sprintf("|-- 127.0.0.1\n /32 host LOCAL\n|-- %s\n /32 host LOCAL\n", addr))
	d.put(bootIDFile, "")
	d.put("proc/self/ns/.keep", "")
	outside(func() { check(os.Symlink("pid:[1]", d.hostPath("proc/self/ns/pid"))) })
	outside(func() { // the host may have reused the numbers of deleted files
		check(filepath.WalkDir(d.root, func(host string, _ fs.DirEntry, err error) error {
			newInode(atHost(host).hostStat())
			return err
		}))
		check(os.Mkdir(d.hostPath("tmp"), 0o700))
	})
	d.top = d.inodeAt("/")
	d.top.disk = d
	d.journal.sync(atHost(d.hostPath("tmp")).created(), 1)
	return d
}

// hostPath translates a path of the machine. Every process works in the root directory.
func (d *disk) hostPath(name string) string {
	name = path.Clean("/" + name)
	if strings.HasPrefix(name+"/", "/"+sharedDir+"/") {
		return name[1:]
	}
	return d.root + name
}

func (d *disk) inodeAt(name string) *inode { return atHost(d.hostPath(name)).inode() }

func (d *disk) put(name, content string) {
	outside(func() {
		check(os.MkdirAll(path.Dir(d.hostPath(name)), 0o700))
		check(os.WriteFile(d.hostPath(name), []byte(content), 0o600))
	})
}

// RemoveAll durably removes a file or directory of the machine, also while it is off.
func (m *Machine) RemoveAll(name string) {
	c := atHost(m.disk.hostPath(name))
	subject, removed := c.inode(), c.entry()
	if subject != nil {
		note(nameChange{subject: subject, from: removed})
	}
	m.disk.journal.store(func(n nameChange) bool { return n.touches(removed) })
	outside(func() { check(os.RemoveAll(m.disk.hostPath(name))) })
}

// SlowDisk makes each sync take longer, until end is called.
func (m *Machine) SlowDisk(delay time.Duration) (end func()) {
	m.disk.delay += delay
	return func() { m.disk.delay -= delay }
}

// wait lasts for the disk's delay. A long one ends with its fault.
func (d *disk) wait() {
	for began := time.Now(); time.Since(began) < d.delay; {
		time.Sleep(min(d.delay-time.Since(began), 100*time.Millisecond))
	}
}

// LogSink returns a writer that discards its lines. SlowDisk delays each of them like a sync.
func (m *Machine) LogSink() io.Writer { return logSink{m.disk} }

type logSink struct{ disk *disk }

func (s logSink) Write(line []byte) (int, error) {
	s.disk.wait()
	return len(line), nil
}

// resolve translates the directory and the path in the arguments i and i+1 into those of the host.
func (c call) resolve(i int) call {
	name := unix.BytePtrToString(argument[byte](c, i+1))
	if dir, ok := c.object(c.int(i)).(*file); ok && filepath.IsLocal(name) {
		return c.with(i, dir.fd)
	}
	return c.with(i, unix.AT_FDCWD).withPath(i+1, c.machine.disk.hostPath(name))
}

func (c call) withPath(i int, name string) call {
	c.pointers[i] = unsafe.Pointer(unsafe.StringData(name + "\x00"))
	return c
}

// atHost returns a resolved call for a path of the host.
func atHost(name string) call { return call{}.with(0, unix.AT_FDCWD).withPath(1, name) }

func onPath(c call) int { return c.resolve(0).host() }

func truncatePath(c call) int {
	at := call{Process: c.Process, pointers: [6]unsafe.Pointer{1: c.pointers[0]}}.resolve(0)
	c.pointers[0] = at.pointers[1]
	result := c.host()
	if result == 0 {
		at.inode().wrote(write{offset: c.int(1)})
	}
	return result
}

func statFileSystem(c call) int {
	const blocks = 1 << 24
	*argument[unix.Statfs_t](c, 1) = unix.Statfs_t{Type: unix.XFS_SUPER_MAGIC, Bsize: 4096, Blocks: blocks, Bfree: blocks, Bavail: blocks}
	return 0
}
