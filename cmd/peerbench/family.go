package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/poll"
)

// family returns a process and its descendants, such as the components of holdfast serve or the child that
// Redis forks for a rewrite. A parent comes before its children.
func family(pid int) []int {
	pids := []int{pid}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for word := range strings.FieldsSeq(string(children)) {
			if id, err := strconv.Atoi(word); err == nil {
				pids = append(pids, family(id)...)
			}
		}
	}
	return pids
}

// familySum adds up a counter of a process and its descendants. When a child has exited, the kernel moves its
// count to the parent, which may have been read already. So a read that fails starts the sum again.
func familySum[N ~int64](pid int, counter func(pid int) (N, error)) (sum N, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := poll.Until(ctx, time.Millisecond, func() error {
		sum = 0
		for _, member := range family(pid) {
			n, err := counter(member)
			if err != nil {
				return err
			}
			sum += n
		}
		return nil
	})
	return sum, err
}

// cpuTime returns the CPU time of a process and of its children that have exited. The kernel reports the
// children's time only in ticks.
func cpuTime(pid int) (time.Duration, error) {
	const tick, cutime = 10 * time.Millisecond, 13 // cutime is an index into the fields of /proc/PID/stat that follow the process name
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	var user, system int64
	if _, err := fmt.Sscan(strings.Join(fields[cutime:], " "), &user, &system); err != nil {
		return 0, err
	}
	own, err := child.CPU(pid)
	return own + time.Duration(user+system)*tick, err
}

// bytesWritten returns the bytes that a process and its children that have exited have written to files on a
// disk. The kernel counts a whole page whenever it becomes dirty.
func bytesWritten(pid int) (int64, error) {
	text, err := procField(fmt.Sprintf("/proc/%d/io", pid), "write_bytes")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(text, 10, 64)
}

// familySize returns the proportional set size (Pss) of a process and its descendants in bytes, in which a
// page shared by n processes counts 1/n. A process that has exited counts 0.
func familySize(pid int) (sum int64) {
	for _, member := range family(pid) {
		text, _ := procField(fmt.Sprintf("/proc/%d/smaps_rollup", member), "Pss")
		kB, _ := strconv.ParseInt(strings.TrimSuffix(text, " kB"), 10, 64)
		sum += kB << 10
	}
	return sum
}

// procField returns the first value with the given name in a file of "name: value" lines.
func procField(file, name string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		if key, value, _ := strings.Cut(line, ":"); strings.TrimSpace(key) == name {
			return strings.TrimSpace(value), nil
		}
	}
	return "", fmt.Errorf("%s has no field %s", file, name)
}

// killFamily kills p and its descendants, and returns when they have released their memory, files and ports.
func killFamily(p *child.Process) {
	if !p.Running() {
		return
	}
	unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // orphans become children of this process, so it can wait for them
	p.Signal(unix.SIGSTOP)                              // it must not start another child after the listing
	descendants := family(p.PID)[1:]
	for _, pid := range descendants {
		unix.Kill(pid, unix.SIGKILL)
	}
	p.Signal(unix.SIGKILL)
	<-p.Done()
	for _, pid := range descendants {
		unix.Wait4(pid, nil, 0, nil)
	}
}
