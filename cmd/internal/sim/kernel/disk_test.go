package kernel

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"unsafe"

	"golang.org/x/sys/unix"
)

// plainScheduler stands in for the overlay, which calls on files do not need.
type plainScheduler struct{}

func (plainScheduler) Run(uint64, func())                  {}
func (plainScheduler) NewGroup(any) unsafe.Pointer         { return nil }
func (plainScheduler) Enter(unsafe.Pointer) unsafe.Pointer { return nil }
func (plainScheduler) Owner() any                          { return nil }
func (plainScheduler) Hold(unsafe.Pointer, int)            {}
func (plainScheduler) Checkpoint()                         {}

func plainCall(trap uintptr, n [6]uintptr, pointers [6]unsafe.Pointer) int {
	defer runtime.KeepAlive(pointers)
	for i, p := range pointers {
		if p != nil {
			n[i] = uintptr(p)
		}
	}
	result, _, errno := unix.Syscall6(trap, n[0], n[1], n[2], n[3], n[4], n[5])
	if errno != 0 {
		return fail(errno)
	}
	return int(result)
}

// shell makes the system calls of a process.
type shell struct {
	*Machine
	process *Process
}

func onMachine(t *testing.T, name string, test func(*testing.T, shell)) {
	t.Run(name, func(t *testing.T) {
		t.Chdir(t.TempDir())
		scheduler, hostCall = plainScheduler{}, plainCall
		synctest.Test(t, func(t *testing.T) {
			m := NewMachine("m", netip.Addr{})
			s := shell{m, &Process{machine: m}}
			defer s.closeAll()
			test(t, s)
		})
	})
}

func (s shell) call(trap uintptr, args ...any) int {
	c := call{Process: s.process, trap: trap}
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			c.pointers[i] = unsafe.Pointer(&append([]byte(text), 0)[0])
		} else {
			c = c.with(i, arg.(int))
		}
	}
	return handlers[trap](c)
}

func (s shell) open(name string, flags int) int {
	return s.call(unix.SYS_OPENAT, 0, name, flags, 0o600)
}
func (s shell) sync(name string) int   { return s.call(unix.SYS_FSYNC, s.open(name, 0)) }
func (s shell) rename(from, to string) { s.call(unix.SYS_RENAMEAT, 0, from, 0, to) }

func (s shell) append(name, text string) {
	s.call(unix.SYS_WRITE, s.open(name, unix.O_WRONLY|unix.O_CREAT|unix.O_APPEND), text, len(text))
}

func (s shell) closeAll() {
	for fd := range s.process.descriptors {
		s.process.close(fd)
	}
}

// show lists the files of /d, with a dot for a zero byte.
func (s shell) show() string {
	var files []string
	for _, name := range s.Files("/d") {
		data, _ := s.ReadFile(name)
		files = append(files, name[len("/d/"):]+"="+strings.ReplaceAll(string(data), "\x00", "."))
	}
	return strings.Join(files, " ")
}

// reset leaves a durable file /d/f.
func (s shell) reset(text string) {
	s.closeAll()
	s.RemoveAll("/d")
	s.call(unix.SYS_MKDIRAT, 0, "/d", 0o700)
	s.append("/d/f", text)
	s.sync("/d/f")
}

func TestWhatAPowerCutLeaves(t *testing.T) {
	for _, c := range []struct {
		name, want string
		steps      func(shell)
	}{
		{"append", "f=a|f=a.|f=ab", func(s shell) { s.append("/d/f", "b") }},
		{"synced append", "f=ab", func(s shell) { s.append("/d/f", "b"); s.sync("/d/f") }},
		{"append during a sync", "f=ab|f=ab.|f=abc", func(s shell) {
			s.append("/d/f", "b")
			done := make(chan int)
			go func() { done <- s.sync("/d/f") }()
			synctest.Wait()
			s.append("/d/f", "c")
			synctest.Wait()
			<-done
		}},
		{"failed sync", "f=a.c", func(s shell) {
			s.append("/d/f", "b")
			end := s.FailSyncs()
			s.sync("/d/f")
			end()
			s.append("/d/f", "c")
			s.sync("/d/f")
		}},
		{"overwrite", "f=a|f=b", func(s shell) { s.call(unix.SYS_PWRITE64, s.open("/d/f", unix.O_WRONLY), "b", 1, 0) }},
		{"O_TRUNC", "f=|f=a", func(s shell) { s.open("/d/f", unix.O_WRONLY|unix.O_TRUNC) }},
		{"truncate", "f=|f=a", func(s shell) { s.call(unix.SYS_TRUNCATE, "/d/f", 0) }},
		{"ftruncate", "f=a|f=a.", func(s shell) { s.call(unix.SYS_FTRUNCATE, s.open("/d/f", unix.O_WRONLY), 2) }},
		{"unlink", "|f=a", func(s shell) { s.call(unix.SYS_UNLINKAT, 0, "/d/f") }},
		{"link", "f=a|f=a g=a", func(s shell) { s.call(unix.SYS_LINKAT, 0, "/d/f", 0, "/d/g") }},
		{"only the file synced", "f=a g=b|f=b", func(s shell) { s.append("/d/g", "b"); s.rename("/d/g", "/d/f"); s.sync("/d/f") }},
		{"only the directory synced", "f=|f=.|f=b", func(s shell) { s.append("/d/g", "b"); s.rename("/d/g", "/d/f"); s.sync("/d") }},
		{"both synced", "f=b", func(s shell) { s.append("/d/g", "b"); s.sync("/d/g"); s.rename("/d/g", "/d/f"); s.sync("/d") }},
		{"all synced", "f=b", func(s shell) { s.append("/d/g", "b"); s.rename("/d/g", "/d/f"); s.Sync() }},
		{"a name used again", "f= g=a|f=a|g=a", func(s shell) { s.rename("/d/f", "/d/g"); s.append("/d/f", "") }},
		{"move to a new directory", "e/f=a|f=a", func(s shell) { s.call(unix.SYS_MKDIRAT, 0, "/d/e", 0o700); s.rename("/d/f", "/d/e/f") }},
	} {
		onMachine(t, c.name, func(t *testing.T, s shell) {
			seen := map[string]bool{}
			for seed := range uint64(50) {
				s.reset("a")
				c.steps(s)
				s.disk.cutPower(rand.New(rand.NewPCG(seed, 0)))
				seen[s.show()] = true
			}
			if got := strings.Join(slices.Sorted(maps.Keys(seen)), "|"); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestWritesTearBetweenSectors(t *testing.T) {
	full, seen := strings.Repeat("x", sectorSize), map[string]bool{}
	sectors := strings.NewReplacer(full, "X", string(make([]byte, sectorSize)), "0")
	for seed := range uint64(500) {
		c := content{pending: []write{{0, []byte(full + full)}}}
		c.cutPower(rand.New(rand.NewPCG(seed, 0)), true)
		left := sectors.Replace(string(c.durable))
		if seen[left] = true; len(c.flaws) != strings.Count(left, "0") {
			t.Fatalf("%s has the flaws %v", left, c.flaws)
		}
	}
	if got, want := slices.Sorted(maps.Keys(seen)), []string{"", "0", "00", "0X", "X", "X0", "XX"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDamageSurvivesABoot(t *testing.T) {
	for _, how := range Damages {
		onMachine(t, string(how), func(t *testing.T, s shell) {
			s.reset("old")
			s.Remember("/d")
			s.append("/d/f", "new")
			file := s.disk.inodeAt("/d/f")
			firstBoot, _ := s.ReadFile(bootIDFile)
			changed, damaged := s.Damage("/d/f", how, rand.New(rand.NewPCG(1, 0))), s.show()
			s.PowerOff()
			s.PowerOn()
			want, exact := map[Damage]string{ZeroedBlock: "f=......", Empty: "f=", Missing: "", Older: "f=old"}[how]
			if !changed || damaged == "f=oldnew" || exact && damaged != want || s.show() != damaged {
				t.Errorf("changed=%t to %q, and %q after the boot", changed, damaged, s.show())
			}
			if how != Missing && s.disk.inodeAt("/d/f") != file {
				t.Error("the inode has changed")
			}
			if boot, _ := s.ReadFile(bootIDFile); slices.Equal(boot, firstBoot) {
				t.Error("the boot id is the same")
			}
		})
	}
}

func TestRollBackRestoresNamesContentsAndInodes(t *testing.T) {
	onMachine(t, "snapshot", func(t *testing.T, s shell) {
		s.reset("a")
		s.append("/d/f", "b")
		file, rollBack := *s.disk.inodeAt("/d/f"), s.Snapshot()
		s.append("/d/f", "c")
		s.rename("/d/f", "/d/g")
		s.Sync()
		s.append("/d/h", "d")
		rollBack()
		if got := s.show(); got != "f=ab" || s.On() {
			t.Fatalf("the files are %q, and on=%t", got, s.On())
		}
		if now := s.disk.inodeAt("/d/f"); now.number != file.number || !now.born.Equal(file.born) {
			t.Error("the inode has changed")
		}
	})
}

func TestIOErrors(t *testing.T) {
	onMachine(t, "read", func(t *testing.T, s shell) {
		s.reset("a")
		read := func() int { return s.call(unix.SYS_READ, s.open("/d/f", 0), " ", 1) }
		end := s.FailReads("/d/f")
		during := read()
		if end(); during != fail(unix.EIO) || read() != 1 {
			t.Errorf("got %d, and then %d", during, read())
		}
	})
	onMachine(t, "sync", func(t *testing.T, s shell) {
		s.reset("a")
		s.append("/d/f", "b")
		other, end := s.open("/d/f", 0), s.FailSyncs()
		during := s.sync("/d/f")
		end()
		got := []int{during, s.call(unix.SYS_FSYNC, other), s.call(unix.SYS_FSYNC, other), s.sync("/d/f")}
		if !slices.Equal(got, []int{fail(unix.EIO), fail(unix.EIO), 0, 0}) || s.show() != "f=ab" || len(s.Torn("/d")) != 1 {
			t.Errorf("got %v, %s, and the torn files %v", got, s.show(), s.Torn("/d"))
		}
	})
}
