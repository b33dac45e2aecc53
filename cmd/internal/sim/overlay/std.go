package overlay

// GoVersion is the release of Go whose sources of chance replayEdits lists.
const GoVersion = "go1.26"

// kernelEdits put the simulated kernel in the place of Linux.
var kernelEdits = []Edit{
	// Package unix calls these functions too.
	prologue("syscall/syscall_linux.go", "Syscall", divert("a1, a2, a3")),
	prologue("syscall/syscall_linux.go", "Syscall6", divert("a1, a2, a3, a4, a5, a6")),
	prologue("syscall/syscall_linux.go", "RawSyscall6", divert("a1, a2, a3, a4, a5, a6")),

	// These two bypass them.
	everywhere("os/exec.go", "return syscall.Getpid()", "pid, _, _ := syscall.RawSyscall(syscall.SYS_GETPID, 0, 0, 0); return int(pid)"),
	prologue("internal/syscall/unix/fcntl_unix.go", "Fcntl",
		"if n, _, e := syscall.RawSyscall(syscall.SYS_FCNTL, uintptr(fd), uintptr(cmd), uintptr(arg)); e != 0 { return -1, e } else { return int(n), nil }"),

	everywhere("internal/poll/fd_poll_runtime.go", "= runtime_pollOpen(", "= simOpen("),
	pollerCall("Close"), pollerCall("Unblock"), pollerCall("Reset"), pollerCall("Wait"),
	everywhere("internal/poll/fd_poll_runtime.go", "runtime_pollSetDeadline(fd.", "syscall.SimPoller.SetDeadline(fd."),

	// The kernel holds the goroutines of a process that is dead, frozen or starved.
	prologue("runtime/proc.go", "ready", "if gp.waitreason.isIdleInSynctest() && simHold(gp) { return }"),
	prologue("time/sleep.go", "AfterFunc", "f = simInherit(f)"),

	// The kernel has no locks, so neither the monitor thread, the collector nor a finalizer may interrupt it.
	prologue("runtime/proc.go", "runqput", "if simEnqueue(gp) { return }"),
	prologue("runtime/proc.go", "globrunqput", "if simEnqueue(gp) { return }"),
	prologue("runtime/proc.go", "runqget", "if next := simDequeue(); next != nil { return next, false }"),
	prologue("runtime/proc.go", "retake", "return 0"),
	prologue("runtime/mgc.go", "(t gcTrigger) test", "if t.kind != gcTriggerCycle { return false }"),
	prologue("runtime/mgc.go", "GC", "if getg().bubble != nil { simCollect(); return }"),
	prologue("runtime/mfinal.go", "SetFinalizer", "return"),

	// All processes share the heap, so none may measure or limit it.
	prologue("runtime/metrics/sample.go", "Read", "for i := range m { m[i].Value = Value{kind: KindUint64} }; return"),
	prologue("runtime/debug/garbage.go", "SetMemoryLimit", "return 1<<63 - 1"),
	prologue("runtime/debug/garbage.go", "SetGCPercent", "return 100"),

	// For kernel.Skip.
	{File: "time/time.go", Old: "sec, nsec, mono := runtimeNow()", New: "sec, nsec, mono := runtimeNow(); sec += SimSkipped"},
	{File: "context/context.go", Old: "deadline: d,", New: "deadline: d.Add(-time.Duration(time.SimSkipped) * time.Second),"},
	{File: "context/context.go", Old: "return c.deadline, true", New: "return c.deadline.Add(time.Duration(time.SimSkipped) * time.Second), true"},

	// Packages that note the time when they are initialized get the second before the bubble's time begins.
	prologue("runtime/time.go", "time_runtimeNow", "if getg().bubble == nil { return 946684799, 0, 0 }"),
}

// replayEdits remove the differences between two runs of a seed.
var replayEdits = []Edit{
	// The first goroutine creates the maps in global variables.
	prologue("runtime/rand.go", "rand", "if getg().bubble != nil || getg().goid == 1 { return simRandom() }"),
	everywhere("runtime/alg.go", "bootstrapRand()", "simRandom()"),
	everywhere("runtime/select.go", "cheaprandn(", "randn("),
	everywhere("runtime/time.go", "cheaprand()", "uint32(simRandom())"),

	// A select starts its timers in the order in which it locks their channels, which is that of their addresses.
	{File: "runtime/chan.go", Old: "\telemsize ", New: "\tserial uintptr; elemsize "},
	{File: "runtime/chan.go", Old: "c.elemtype =", New: "sim.channels++; c.serial = sim.channels; c.elemtype ="},
	prologue("runtime/select.go", "(c *hchan) sortkey", "return c.serial"),

	// A mutex changes its order of waiters after a millisecond, and a pool shows when the collector has run.
	prologue("runtime/sema.go", "internal_sync_nanotime", "return time_runtimeNano()"),
	prologue("sync/pool.go", "poolCleanup", "return"),

	hashCalls("map.go"), hashCalls("table.go"), hashCalls("runtime.go"), hashCalls("runtime_fast64.go"),
}

func divert(arguments string) string {
	return "if runtime.SimInProcess() { return simCall(trap, [6]uintptr{" + arguments + "}) }"
}

func pollerCall(name string) Edit {
	return everywhere("internal/poll/fd_poll_runtime.go", "runtime_poll"+name+"(pd.", "syscall.SimPoller."+name+"(pd.")
}

func hashCalls(file string) Edit {
	return everywhere("internal/runtime/maps/"+file, "typ.Hasher(", "simHash(typ, ")
}
