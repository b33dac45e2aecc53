package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
)

// SmallDisk is a small file system mounted on a component's directory.
type SmallDisk struct {
	t     *testing.T
	dir   string
	image string // the file behind the loop device; "" for a tmpfs
}

func newSmallDisk(t *testing.T, dir string) *SmallDisk {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=256m", "holdfast-test", dir).CombinedOutput(); err != nil {
		testkit.Require(t, "mount", fmt.Errorf("%w: %s", err, out))
	}
	t.Cleanup(func() { exec.Command("umount", "-l", dir).Run() })
	return &SmallDisk{t: t, dir: dir}
}

func (d *SmallDisk) ballast() string { return filepath.Join(d.dir, "ballast") }

// Fill uses up all free space.
func (d *SmallDisk) Fill() {
	d.t.Helper()
	f, err := os.OpenFile(d.ballast(), os.O_CREATE|os.O_WRONLY|os.O_APPEND|os.O_TRUNC, 0o644)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	var fs syscall.Statfs_t
	if syscall.Statfs(d.dir, &fs) == nil { // faster than writing; the loop takes whatever is left
		_ = syscall.Fallocate(int(f.Fd()), 0, 0, int64(fs.Bavail)*int64(fs.Bsize)*99/100)
	}
	for size := 1 << 20; size > 0; { // until not one byte fits any more
		if _, err := f.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
}

// Free releases the space that Fill used.
func (d *SmallDisk) Free() { os.Remove(d.ballast()) }

// DiskCluster starts a group in which the named components have a SmallDisk each.
func DiskCluster(t *testing.T, flags string, parts ...string) (*Cluster, []*SmallDisk) {
	t.Helper()
	dir := t.TempDir()
	var disks []*SmallDisk
	for _, p := range parts {
		disks = append(disks, newSmallDisk(t, filepath.Join(dir, p)))
	}
	return StartClusterIn(t, dir, ClusterPorts(t), flags), disks
}

// NewImageDisk returns a SmallDisk on a loop device. The files of a tmpfs would count toward the memory
// limit of the node that writes them.
func NewImageDisk(t *testing.T, dir string) *SmallDisk {
	t.Helper()
	const script = `mkdir -p "$1" && mkfs.ext4 -q -m 0 "$0" 1G && mount -o loop,nobarrier "$0" "$1" && rmdir "$1/lost+found"`
	image := filepath.Join(t.TempDir(), "image")
	if out, err := exec.Command("sh", "-c", script, image, dir).CombinedOutput(); err != nil {
		testkit.Require(t, "mount", fmt.Errorf("%w: %s", err, out))
	}
	t.Cleanup(func() { exec.Command("umount", "-l", dir).Run() })
	return &SmallDisk{t, dir, image}
}

// Snapshot copies an image disk below its file system, as a hypervisor does, and returns the copy.
func (d *SmallDisk) Snapshot() (file string) {
	d.t.Helper()
	file = filepath.Join(d.t.TempDir(), "snapshot")
	const script = `fsfreeze -f "$0" && trap 'fsfreeze -u "$0"' EXIT && cp --sparse=always "$1" "$2"`
	MustRun(d.t, "sh", "-c", script, d.dir, d.image, file)
	return file
}

// Hang makes all writes to an image disk wait, until thaw is called or the test ends. Nothing can kill a process
// that waits there, so the disk is thawed by a shell that outlives even a killed test.
func (d *SmallDisk) Hang() (thaw func()) {
	d.t.Helper()
	cmd := exec.Command("sh", "-c", `trap '' HUP INT TERM PIPE; fsfreeze -f "$0" || exit; echo; read -r _; fsfreeze -u "$0"`, d.dir)
	said := new(SafeBuffer)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = said, said, &syscall.SysProcAttr{Setsid: true}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		d.t.Fatal(err)
	}
	thaw = sync.OnceFunc(func() {
		input.Close()
		if err := cmd.Wait(); err != nil {
			d.t.Errorf("fsfreeze: %v: %s", err, said)
		}
	})
	d.t.Cleanup(thaw)
	testkit.Eventually(d.t, "fsfreeze returns", func() bool { return said.String() != "" })
	return thaw
}

// RollBack returns an image disk to a snapshot. Its files keep their inodes and times. Nothing may use the disk.
func (d *SmallDisk) RollBack(snapshot string) {
	d.t.Helper()
	const script = `umount -l "$0" && rm "$1" && cp --sparse=always "$2" "$1" && mount -o loop,nobarrier "$1" "$0"`
	MustRun(d.t, "sh", "-c", script, d.dir, d.image, snapshot)
}

// LosePower makes an image disk lose what has not been synced. It calls kill to end the processes that use the
// disk, and then mounts it again.
func (d *SmallDisk) LosePower(kill func()) {
	d.t.Helper()
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	root, err := os.Open(d.dir)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(root.Fd()), shutdown, withoutFlush)
		root.Close()
	}
	if err != nil {
		d.t.Fatal(err)
	}
	kill()
	testkit.Eventually(d.t, "the disk is unmounted", func() bool { return unix.Unmount(d.dir, 0) == nil })
	MustRun(d.t, "mount", "-o", "loop,nobarrier", d.image, d.dir)
}
