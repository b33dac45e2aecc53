package kernel

import (
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// scheduler controls groups of goroutines, one for each process. The overlay sets it.
var scheduler interface {
	// Run runs main in a bubble whose order of goroutines the seed decides.
	Run(seed uint64, main func())
	NewGroup(owner any) unsafe.Pointer
	// Enter moves the caller into a group, or with nil into none.
	Enter(group unsafe.Pointer) (previous unsafe.Pointer)
	// Owner returns the owner of the caller's group.
	Owner() any
	// Hold sets the chance that a goroutine stops when it wakes or reaches a checkpoint, and wakes those that have stopped.
	Hold(group unsafe.Pointer, percent int)
	Checkpoint()
}

// Run simulates main, and exits with its result. The machines' files are stored in the working directory, which must be
// empty.
func Run(seed uint64, main func() (status int)) {
	if scheduler == nil {
		panic("this program needs an overlay: run it with go test ./cmd/internal/sim")
	}
	time.Local = time.UTC
	os.Clearenv()
	check(os.Mkdir(sharedDir, 0o700))
	useHugePages()
	scheduler.Run(seed, func() {
		status := 1
		NewMachine("console", netip.MustParseAddr("203.0.113.254")).Run("main", func() {
			initializeNet()
			status = main()
		})
		os.Exit(status)
	})
}

// useHugePages prepares the heap that a day needs. Page faults would otherwise take a fifth of its CPU time.
func useHugePages() {
	_ = unix.Madvise(make([]byte, 256<<20), unix.MADV_HUGEPAGE) // the host may lack them
	runtime.GC()
}

// initializeNet makes package net examine the system now. It does so once and under a global lock, which a process
// that is killed meanwhile would keep.
func initializeNet() {
	ln, err := net.Listen("tcp", ":0")
	check(err)
	ln.Close()
}

// Log returns a logger whose lines go to the standard output, with the simulated time and the given name.
func Log(name string) *slog.Logger {
	return slog.New(slog.NewTextHandler(logWriter(name), &slog.HandlerOptions{
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
}

type logWriter string

func (name logWriter) Write(line []byte) (int, error) {
	_, err := os.Stdout.WriteString(time.Now().Format("04:05.000000 ") + string(name) + " " + string(line))
	return len(line), err
}

// outside runs f in no process: its system calls are real, and its timers and goroutines outlive the caller's process.
func outside(f func()) {
	defer scheduler.Enter(scheduler.Enter(nil))
	f()
}

// after sets a timer of the kernel.
func after(d time.Duration, f func()) (t *time.Timer) {
	outside(func() { t = time.AfterFunc(d, f) })
	return t
}

// check ends the simulation if the host fails it, for example with a full disk.
func check(err error) {
	if err != nil {
		panic(err)
	}
}
