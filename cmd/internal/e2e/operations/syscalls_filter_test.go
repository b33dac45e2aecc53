package operations

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/e2e/harness"
)

const (
	allowCall  = unix.SECCOMP_RET_ALLOW
	refuseCall = unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)
	killAtCall = unix.SECCOMP_RET_KILL_PROCESS
)

// callFilter is a seccomp filter. Tests install it themselves, so they need neither systemd nor Docker.
type callFilter struct {
	actions    map[string]uint32 // by the name of the call
	otherwise  uint32
	ipUnixOnly bool // RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
}

func (f callFilter) with(action uint32, calls ...string) callFilter {
	for _, name := range calls {
		f.actions[name] = action
	}
	return f
}

func (f callFilter) action(call string) uint32 {
	if action, listed := f.actions[call]; listed {
		return action
	}
	return f.otherwise
}

// debianFilter returns the filter of Debian's units for Redis and Redis Sentinel, with another action if wanted.
func debianFilter(t *testing.T, otherwise uint32) callFilter {
	text, err := os.ReadFile("testdata/debian-syscalls.txt")
	if err != nil {
		t.Fatal(err)
	}
	allowed := strings.Fields(regexp.MustCompile(`#.*`).ReplaceAllString(string(text), ""))
	return callFilter{map[string]uint32{}, otherwise, true}.with(allowCall, allowed...)
}

// dockerFilter returns Docker's default profile, without the calls that only Docker allows and that Holdfast does not
// make. It also refuses those that Docker allows only with some arguments or capabilities, except clone and socket.
func dockerFilter(t *testing.T) callFilter {
	f := debianFilter(t, refuseCall).with(allowCall, "fchown", "sched_setattr").
		with(unix.SECCOMP_RET_ERRNO|uint32(unix.ENOSYS), "clone3").
		with(refuseCall, strings.Fields(`add_key get_mempolicy io_uring_enter io_uring_register io_uring_setup kcmp keyctl
			personality process_madvise request_key setns unshare userfaultfd`)...)
	f.ipUnixOnly = false
	return f
}

// ownFilter returns the filter of the units in conf/systemd, which comes from PrivateDevices.
func ownFilter(t *testing.T) callFilter {
	filtering := regexp.MustCompile(`(?m)^(SystemCall|Restrict|MemoryDeny|LockPersonality|Protect(Clock|Hostname|Kernel)).*`)
	units, _ := filepath.Glob(harness.Root + "/conf/systemd/*.service")
	for _, unit := range units {
		if text, err := os.ReadFile(unit); err != nil || filtering.Match(text) {
			t.Errorf("%s: add the effect of %q to ownFilter (%v)", unit, filtering.Find(text), err)
		}
	}
	return callFilter{actions: map[string]uint32{}, otherwise: allowCall}.with(refuseCall, "ioperm", "iopl")
}

// callNumbers returns the numbers of all system calls of this architecture, by their names.
func callNumbers(t *testing.T) map[string]uint32 {
	dir, stderr, _ := harness.ExecuteProgram(t, time.Minute, "go", "list", "-f", "{{.Dir}}", "golang.org/x/sys/unix")
	source, err := os.ReadFile(strings.TrimSpace(dir) + "/zsysnum_linux_" + runtime.GOARCH + ".go")
	if err != nil {
		t.Fatal(err, stderr)
	}
	numbers := map[string]uint32{}
	for _, m := range regexp.MustCompile(`SYS_(\w+) += (\d+)`).FindAllStringSubmatch(string(source), -1) {
		n, _ := strconv.Atoi(m[2])
		numbers[strings.ToLower(m[1])] = uint32(n)
	}
	return numbers
}

func (f callFilter) compile(numbers map[string]uint32) []unix.SockFilter {
	const loadWord, ifEqual, callOffset, firstArgOffset = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ, 0, 16
	code := []unix.SockFilter{{Code: loadWord, K: callOffset}}
	returnIf := func(value, action uint32) {
		code = append(code, unix.SockFilter{Code: ifEqual, K: value, Jf: 1}, unix.SockFilter{Code: unix.BPF_RET, K: action})
	}
	if f.ipUnixOnly {
		code = append(code, unix.SockFilter{Code: ifEqual, K: unix.SYS_SOCKET, Jf: 8}, unix.SockFilter{Code: loadWord, K: firstArgOffset})
		for _, family := range []uint32{unix.AF_INET, unix.AF_INET6, unix.AF_UNIX} {
			returnIf(family, allowCall)
		}
		code = append(code, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)})
	}
	for name, action := range f.actions {
		if number, exists := numbers[name]; exists {
			returnIf(number, action)
		}
	}
	return append(code, unix.SockFilter{Code: unix.BPF_RET, K: f.otherwise})
}

// filterFlag makes the test's executable run a program under a filter: EXECUTABLE -under-filter FILE PROGRAM ARG...
const filterFlag = "-under-filter"

// program returns a script that runs holdfast under the filter.
func (f callFilter) program(t *testing.T, numbers map[string]uint32) string {
	code, script := f.compile(numbers), filepath.Join(t.TempDir(), "holdfast")
	self, err := os.Executable()
	if err == nil {
		err = os.WriteFile(script+".bpf", unsafe.Slice((*byte)(unsafe.Pointer(&code[0])), len(code)*unix.SizeofSockFilter), 0o600)
	}
	if err == nil {
		err = os.WriteFile(script+".sh", fmt.Appendf(nil, "#!/bin/sh\nexec %q %s %q %q \"$@\"\n", self, filterFlag, script+".bpf", harness.Program()), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	copyProgram(t, script+".sh", script)
	return script
}

// Go runs init on the main thread, so the filter applies to the thread that calls exec.
func init() {
	if slices.Index(os.Args, filterFlag) != 1 {
		return
	}
	code, err := os.ReadFile(os.Args[2])
	if err == nil {
		err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	}
	if err != nil {
		log.Fatal(err)
	}
	filter := unix.SockFprog{Len: uint16(len(code) / unix.SizeofSockFilter), Filter: (*unix.SockFilter)(unsafe.Pointer(&code[0]))}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&filter))); errno != 0 {
		log.Fatal("cannot install the filter: ", errno)
	}
	log.Fatal(syscall.Exec(os.Args[3], os.Args[3:], os.Environ()))
}
