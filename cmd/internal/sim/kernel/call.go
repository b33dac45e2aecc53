package kernel

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// call is a system call. Its pointers may refer to the caller's stack, which moves when it grows. So a call is passed
// by value, and no handler may store it, or memory that it refers to, on the heap.
type call struct {
	*Process
	trap     uintptr
	numbers  [6]uintptr
	pointers [6]unsafe.Pointer
}

// A handler returns the result of a call, or that of fail.
type handler func(call) int

var handlers = map[uintptr]handler{
	unix.SYS_CLOSE: func(c call) int { return c.close(c.int(0)) },
	unix.SYS_FCNTL: fcntl,
	unix.SYS_READ:  on(object.read),
	unix.SYS_WRITE: on(object.write),

	unix.SYS_WRITEV:      on(object.write),
	unix.SYS_SOCKET:      newSocket,
	unix.SYS_BIND:        on((*socket).bind),
	unix.SYS_LISTEN:      on((*socket).listen),
	unix.SYS_ACCEPT4:     on((*socket).accept),
	unix.SYS_CONNECT:     on((*socket).connect),
	unix.SYS_RECVFROM:    on((*socket).read),
	unix.SYS_SENDTO:      on((*socket).write),
	unix.SYS_SENDMSG:     on((*socket).write),
	unix.SYS_SHUTDOWN:    on((*socket).shutdown),
	unix.SYS_GETSOCKNAME: on((*socket).name),
	unix.SYS_GETPEERNAME: on((*socket).peerName),
	unix.SYS_GETSOCKOPT:  on((*socket).getOption),
	unix.SYS_SETSOCKOPT:  on((*socket).setOption),
	unix.SYS_IOCTL:       on((*socket).ioctl),

	unix.SYS_EVENTFD2:      func(c call) int { return c.open(new(eventFD), c.int(1)) },
	unix.SYS_EPOLL_CREATE1: func(c call) int { return c.open(new(epoll), 0) },
	unix.SYS_EPOLL_CTL:     on((*epoll).control),
	unix.SYS_EPOLL_PWAIT:   on((*epoll).wait),
	unix.SYS_PPOLL:         poll,

	unix.SYS_OPENAT:     openFile,
	unix.SYS_MKDIRAT:    makeDirectory,
	unix.SYS_NEWFSTATAT: statPath,
	unix.SYS_STATX:      statx,
	unix.SYS_STATFS:     statFileSystem,
	unix.SYS_FSTATFS:    statFileSystem,
	unix.SYS_UNLINKAT:   unlink,
	unix.SYS_READLINKAT: onPath,
	unix.SYS_FACCESSAT:  onPath,
	unix.SYS_FACCESSAT2: onPath,
	unix.SYS_FCHMODAT:   chmodPath,
	unix.SYS_FCHOWNAT:   onPath,
	unix.SYS_RENAMEAT:   renameOrLink,
	unix.SYS_RENAMEAT2:  renameOrLink,
	unix.SYS_LINKAT:     renameOrLink,
	unix.SYS_TRUNCATE:   truncatePath,
	unix.SYS_FSTAT:      on((*file).stat),
	unix.SYS_FSYNC:      on((*file).sync),
	unix.SYS_FDATASYNC:  on((*file).sync),
	unix.SYS_FLOCK:      on((*file).lock),
	unix.SYS_PWRITE64:   on((*file).write),
	unix.SYS_FTRUNCATE:  on((*file).truncate),
	unix.SYS_PREAD64:    on((*file).read),
	unix.SYS_LSEEK:      on((*file).forward),
	unix.SYS_GETDENTS64: on((*file).forward),
	unix.SYS_FCHMOD:     on((*file).chmod),
	unix.SYS_FCHOWN:     on((*file).forward),

	unix.SYS_GETPID:        func(c call) int { return c.pid },
	unix.SYS_GETCWD:        func(c call) int { return copy(c.bytes(0), "/\x00") },
	unix.SYS_KILL:          findProcess,
	unix.SYS_UNAME:         uname,
	unix.SYS_CLOCK_GETTIME: uptime,
	unix.SYS_GETRLIMIT:     func(c call) int { return resourceLimit(c.int(0), argument[unix.Rlimit](c, 1)) },
	unix.SYS_PRLIMIT64:     func(c call) int { return resourceLimit(c.int(1), argument[unix.Rlimit](c, 3)) },

	// The callers' zero values say that a process uses no CPU time, and has no filter of system calls.
	unix.SYS_GETRUSAGE: succeed,
	unix.SYS_PRCTL:     succeed,

	// The callers do without these.
	unix.SYS_UTIMENSAT:         unavailable,
	unix.SYS_SYSINFO:           unavailable,
	unix.SYS_SCHED_GETATTR:     unavailable,
	unix.SYS_SCHED_SETATTR:     unavailable,
	unix.SYS_SCHED_GETAFFINITY: unavailable,
	unix.SYS_SENDFILE:          unavailable,
	unix.SYS_COPY_FILE_RANGE:   unavailable,
	unix.SYS_PIPE2:             unavailable,
}

// SystemCall handles a call of the current process. Only the standard library calls it.
func SystemCall(trap uintptr, numbers [6]uintptr, pointers [6]unsafe.Pointer) int {
	c := call{currentProcess(), trap, numbers, pointers}
	// Go holds global locks during the calls in this switch, so a process must not stop in them.
	switch {
	case trap == unix.SYS_MMAP:
		return mapMemory(c)
	case trap == unix.SYS_MUNMAP, trap == unix.SYS_MPROTECT, trap == unix.SYS_MADVISE, trap == unix.SYS_WRITE && c.int(0) < firstDescriptor:
		return c.host()
	}
	handle := handlers[trap]
	if handle == nil {
		panic(fmt.Sprintf("the simulated kernel lacks system call %d: add it to kernel.handlers", trap))
	}
	c.interrupt()
	return handle(c)
}

// callsPerPause bounds the system calls in one instant. Otherwise a loop that polls for a deadline would never end.
const callsPerPause = 500

var calls int

// interrupt lets happen what can happen to a thread between two system calls.
func (p *Process) interrupt() {
	if calls++; calls%callsPerPause == 0 {
		time.Sleep(rand.N(time.Millisecond))
	} else if rand.N(8) == 0 {
		runtime.Gosched()
	}
	if p.callsLeft > 0 {
		if p.callsLeft--; p.callsLeft == 0 {
			p.Kill()
		}
	}
	scheduler.Checkpoint()
}

// on returns the handler of a call whose first argument is a descriptor of a T.
func on[T object](method func(T, call) int) handler {
	return func(c call) int {
		if o, ok := c.object(c.int(0)).(T); ok {
			return method(o, c)
		}
		return fail(unix.EBADF)
	}
}

func fail(errno unix.Errno) int { return -int(errno) }
func succeed(call) int          { return 0 }
func unavailable(call) int      { return fail(unix.ENOSYS) }

// hostCall makes a real system call. The overlay sets it.
var hostCall func(trap uintptr, numbers [6]uintptr, pointers [6]unsafe.Pointer) int

func (c call) host() int { return hostCall(c.trap, c.numbers, c.pointers) }

// with returns the call with a number in the place of argument i.
func (c call) with(i, number int) call {
	c.numbers[i], c.pointers[i] = uintptr(number), nil
	return c
}

func (c call) int(i int) int { return int(int32(c.numbers[i])) }

// bytes returns the buffer whose address and length are the arguments i and i+1.
func (c call) bytes(i int) []byte { return unsafe.Slice((*byte)(c.pointers[i]), c.numbers[i+1]) }

func argument[T any](c call, i int) *T { return (*T)(c.pointers[i]) }
