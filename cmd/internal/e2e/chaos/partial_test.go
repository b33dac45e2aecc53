package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// The detection times that the manual gives for default settings.
const (
	detectSilence     = time.Second // down-after-milliseconds
	detectClosedPort  = 2 * time.Second
	detectMissingAcks = 2500 * time.Millisecond
	detectSlowMaster  = 5 * time.Second

	recoveryTime       = time.Second // allowed on top of a detection time
	defaultHoldTimeout = 15 * time.Second
)

// partialFaults are the faults in which a component keeps running but is impaired. Each starts in
// a healthy group and checks how long clients pause.
var partialFaults = []trouble{
	{"a link is cut", true, (*day).cutAnyLink, ""},
	{"a link of the master is cut", true, func(d *day) { d.cutLinkOf(d.Master()) }, ""},
	{"a link of a proxy is cut", true, func(d *day) { d.cutLinkOf(pick(d, d.State().Proxies)) }, ""},
	{"the master is cut from its replicas", true, func(d *day) { d.cutMasterFrom(d.Replicas(), detectMissingAcks) }, ""},
	{"the master is cut from the proxies", true, func(d *day) { d.cutMasterFrom(d.State().Proxies, detectClosedPort) }, ""},
	{"the master is cut from the sentinels", true, func(d *day) { d.cutMasterFrom(d.State().Sentinels, detectSilence) }, ""},
	{"the master is cut from everything", true, func(d *day) { d.cutMasterFrom(d.othersThan(d.Master()), detectSilence) }, ""},
	{"the master's data port is unreachable", true, (*day).closeDataPort, ""},
	{"a process is throttled", true, func(d *day) { d.throttle(pick(d, d.Components())) }, "NOTAPPLIED"},
	{"the master is throttled", true, func(d *day) { d.throttle(d.Master()) }, "NOTAPPLIED"},
	{"the sentinels' disks are slow, and the master and the leader are killed", true, (*day).slowSentinelDisks, ""},
	{"a node's disk is slow", true, (*day).slowNodeDisk, ""},
	{"a replica resyncs under a memory limit", true, (*day).resyncUnderMemoryLimit, ""},
	{"the master is killed during a slow snapshot", true, (*day).killDuringSlowSnapshot, ""},
	{"an address leads to a second group", true, (*day).reuseAddress, ""},
}

// endure injects a fault and checks that no client pauses for longer than allowed.
func (d *day) endure(proxies []up.Process, lasts, allowed time.Duration, begin, end func()) {
	d.T.Helper()
	pause, victim := d.pauseDuring(proxies, lasts, begin, end)
	d.checkPause(pause, victim, allowed)
}

// pauseDuring measures from the start of a fault until the group is healthy again. The fault lasts
// for the given time, and then until all clients are served: the group has to recover by itself.
func (d *day) pauseDuring(proxies []up.Process, lasts time.Duration, begin, end func()) (pause time.Duration, victim string) {
	d.T.Helper()
	meter := startPauseMeter(d.T, harness.AddressesOf(proxies))
	func() {
		defer end()
		begin()
		time.Sleep(lasts)
		meter.awaitService()
	}()
	d.AwaitHealthy()
	return meter.stop()
}

// checkPause fails the test only after the last day: a long pause does not affect the days after it.
func (d *day) checkPause(pause time.Duration, victim string, allowed time.Duration) {
	d.note("  pause %v of %v", pause, allowed)
	if pause > withSlack(allowed) {
		at := time.Now().Format(time.TimeOnly)
		d.T.Cleanup(func() { d.T.Errorf("%s: %s paused for %v, where %v is allowed", at, victim, pause, withSlack(allowed)) })
	}
}

// awaitNoTilt waits until sentinels that were frozen have left TILT mode, which the detection
// times assume.
func (d *day) awaitNoTilt() {
	for _, p := range d.State().Sentinels {
		harness.Await(d.T, 10*time.Second, p.Addr+" has left TILT", func() error {
			if d.NumberInInfo(p, "sentinel_tilt") != 0 {
				return errors.New("it has not")
			}
			return nil
		})
	}
}

// endureSilent is endure for a fault that the group can only detect by waiting.
func (d *day) endureSilent(detection time.Duration, begin, end func()) {
	d.T.Helper()
	d.endure(d.State().Proxies, detection+recoveryTime, detection+recoveryTime, begin, end)
}

func (d *day) othersThan(p up.Process) []up.Process { return except(d.Components(), p) }

func except(all []up.Process, some ...up.Process) []up.Process {
	return slices.DeleteFunc(all, func(p up.Process) bool { return slices.Contains(some, p) })
}

func nameOf(p up.Process) string { return filepath.Base(cmp.Or(p.Dir, "proxy "+p.Addr)) }

// sever drops the packets between a and each of the others, in one direction or in both.
func (d *day) sever(a up.Process, others ...up.Process) {
	var cut []direction
	for _, b := range others {
		arrow := []string{"→", "←", "↔"}[d.r.IntN(3)]
		d.note("  %s %s %s", nameOf(a), arrow, nameOf(b))
		if arrow != "←" {
			cut = append(cut, direction{a, b})
		}
		if arrow != "→" {
			cut = append(cut, direction{b, a})
		}
	}
	d.firewall.drop(cut...)
}

func (d *day) cutAnyLink() { d.cutLinkOf(pick(d, d.Components())) }

func (d *day) cutLinkOf(a up.Process) {
	b, proxies := pick(d, d.othersThan(a)), d.State().Proxies
	if master := d.Master(); a == master || b == master {
		// No failover is expected when only a proxy has lost the master. Its clients wait until the link
		// is restored, and must get no errors.
		proxies = except(proxies, a, b)
	}
	d.endure(proxies, detectMissingAcks+recoveryTime, detectSilence+recoveryTime, func() { d.sever(a, b) }, d.firewall.mend)
	startPauseMeter(d.T, harness.AddressesOf(d.State().Proxies)).stop()
}

func (d *day) cutMasterFrom(others []up.Process, detection time.Duration) {
	d.endureSilent(detection, func() { d.sever(d.Master(), others...) }, d.firewall.mend)
}

func (d *day) closeDataPort() {
	d.endureSilent(detectClosedPort, func() { d.firewall.closePort(d.Master()) }, d.firewall.mend)
}

// throttle lets a process run for only 10 ms in each period, as a tight CPU quota does.
func (d *day) throttle(p up.Process) {
	period, detection := time.Duration(100+d.r.IntN(400))*time.Millisecond, detectSilence
	if p == d.Master() {
		detection = detectSlowMaster
	}
	d.note("  %s, every %v", nameOf(p), period)
	stop, stopped := make(chan struct{}), make(chan struct{})
	run := func() {
		defer close(stopped)
		defer harness.Signal(-p.PID, syscall.SIGCONT)
		for {
			harness.Signal(-p.PID, syscall.SIGSTOP) // the process group, which has a proxy's successor too
			select {
			case <-stop:
				return
			case <-time.After(period):
			}
			harness.Signal(-p.PID, syscall.SIGCONT)
			time.Sleep(10 * time.Millisecond)
		}
	}
	allowed := detection + recoveryTime
	pause, victim := d.pauseDuring(except(d.State().Proxies, p), 0, func() {
		go run()
		for began := time.Now(); time.Since(began) < detectSlowMaster+recoveryTime; time.Sleep(200 * time.Millisecond) {
			if detection == detectSlowMaster && d.backsOff() {
				allowed = defaultHoldTimeout
			}
		}
	}, func() { close(stop); <-stopped })
	d.checkPause(pause, victim, allowed)
}

// backsOff reports whether the sentinels have detected a slow master, and must keep it because their
// last failover for slowness is too recent.
func (d *day) backsOff() bool {
	return strings.Contains(harness.MustDo(d.T, d.Leader().Addr, "INFO", "sentinel"), "the next failover for slowness waits")
}

// delayFsync makes each fsync of the processes take 100 ms to 1 s longer.
func (d *day) delayFsync(processes ...up.Process) (end func()) {
	delay := []time.Duration{100, 300, 600, 1000}[d.r.IntN(4)] * time.Millisecond
	var tracers []*child.Process
	for _, p := range processes {
		d.note("  %s, by %v", nameOf(p), delay)
		tracer, err := child.Start(exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync",
			"-e", fmt.Sprint("inject=fsync,fdatasync:delay_exit=", delay.Microseconds()), "-p", strconv.Itoa(p.PID)))
		testkit.Require(d.T, "strace", err)
		tracers = append(tracers, tracer)
		harness.Await(d.T, 5*time.Second, "strace has attached", func() error {
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID))
			if strings.Contains(string(status), "TracerPid:\t0\n") {
				err = errors.New("the process has no tracer")
			}
			return err
		})
	}
	return func() {
		for _, tracer := range tracers {
			tracer.Stop(d.T.Context(), 5*time.Second)
		}
	}
}

// slowSentinelDisks keeps the killed leader away, because its next process has a fast disk.
func (d *day) slowSentinelDisks() {
	master, leader := d.Master(), d.Leader()
	others := except(d.State().Sentinels, leader)
	untrace := d.delayFsync(others...)
	d.endure(d.State().Proxies, time.Second, defaultHoldTimeout, func() {
		d.sever(leader, others...)
		d.Kill(leader)
		d.Kill(master)
	}, func() { untrace(); d.firewall.mend() })
}

func (d *day) slowNodeDisk() {
	untrace := func() {}
	d.endureSilent(detectMissingAcks, func() { untrace = d.delayFsync(d.node()) }, func() { untrace() })
}

// resyncUnderMemoryLimit leaves a replica too little memory for its old and its new data together.
func (d *day) resyncUnderMemoryLimit() {
	const megabytes = 200
	keys := []string{"DEL"}
	for i := range megabytes {
		keys = append(keys, fmt.Sprint("ballast:", i))
		harness.MustDo(d.T, d.Proxy(), "SETRANGE", keys[i+1], strconv.Itoa(1<<20), "x")
	}
	replica := pick(d, d.Replicas())
	resident, err := child.Resident(replica.PID)
	if err != nil {
		d.T.Fatal(err)
	}
	limit := max(resident, megabytes<<20) + megabytes<<20*3/4
	d.note("  %s, %d MB", nameOf(replica), limit>>20)
	d.tagged.limitMemory(replica, limit)
	harness.Await(d.T, 10*time.Second, "the replica knows its limit", func() error {
		if known := d.NumberInInfo(replica, "holdfast_memory_limit"); known > limit {
			return fmt.Errorf("it reports %d", known)
		}
		return nil
	})
	d.endure(d.State().Proxies, 0, detectSilence+recoveryTime, func() { d.ForceFullResync(replica) }, func() {})
	d.tagged.noneRanOutOfMemory()
	harness.MustDo(d.T, d.Proxy(), keys...)
	d.tagged.limitMemory(replica, noMemoryLimit)
}

// killDuringSlowSnapshot makes a snapshot take 8 seconds, far longer than the failover may.
func (d *day) killDuringSlowSnapshot() {
	const keys = 2000
	d.Fill(keys)
	delay := func(perKey time.Duration) {
		for _, p := range d.State().Nodes {
			harness.Await(d.T, 20*time.Second, p.Addr+" takes the setting", func() error {
				_, err := harness.Do(d.T, 5*time.Second, p.Addr, "CONFIG", "SET", "rdb-key-save-delay", fmt.Sprint(perKey.Microseconds()))
				return err
			})
		}
	}
	delay(8 * time.Second / keys)
	d.endure(d.State().Proxies, time.Second, 3*time.Second, func() {
		d.ForceFullResync(pick(d, d.Replicas()))
		time.Sleep(time.Duration(d.r.IntN(2000)) * time.Millisecond)
		d.Kill(d.Master())
	}, func() { delay(0) })
}

// reuseAddress kills a node or a sentinel, and lets its address lead to its counterpart in a second
// group for some seconds. That group has the same name and a higher epoch.
func (d *day) reuseAddress() {
	other := d.secondGroup()
	victim, stranger, secondPort := d.Master(), other.Master(), 10000 // the control port
	switch d.r.IntN(3) {
	case 0:
		victim = pick(d, d.Replicas())
	case 1:
		i := d.r.IntN(d.Opts.Sentinels)
		victim, stranger, secondPort = d.State().Sentinels[i], other.State().Sentinels[i], d.Opts.RaftPort-d.Opts.SentinelPort
	}
	d.note("  %s", nameOf(victim))
	from, _ := strconv.Atoi(tagOf(victim.Addr))
	to, _ := strconv.Atoi(tagOf(stranger.Addr))
	d.endure(d.State().Proxies, 4*time.Second, detectSilence+recoveryTime, func() {
		d.firewall.redirect(from, to)
		d.firewall.redirect(from+secondPort, to+secondPort)
		d.Kill(victim)
	}, d.firewall.mend)
	other.AwaitHealthy()
	if keys := harness.Contents(d.T, other.Master().Addr); len(keys) != 1 || keys["owner"] != "second" {
		d.T.Errorf("the second group has %d keys, and its owner is %q", len(keys), keys["owner"])
	}
	if harness.MustDo(d.T, d.Proxy(), "EXISTS", "owner") != "0" {
		d.T.Error("the first group has a key of the second")
	}
}

func (d *day) secondGroup() *harness.Cluster {
	if d.second == nil {
		d.second = harness.StartCluster(d.T, harness.Fast)
		harness.MustDo(d.T, d.second.Proxy(), "FLUSHALL")
		harness.MustDo(d.T, d.second.Proxy(), "SET", "owner", "second")
	}
	for epoch := d.second.Epoch(); epoch <= d.Epoch()+1; epoch = d.second.AwaitEpochPast(epoch) {
		d.second.BeginSwitchover()
	}
	return d.second
}
