package chaos

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

var (
	chaosSeed  = flag.Uint64("chaos.seed", 18, "seed of the random chaos; 0: a new one")
	chaosScene = flag.Int("chaos.scenes", 1, "random scenes that are played")
)

// director chooses the faults of a scenario.
type director struct {
	*harness.Scenario
	r      *rand.Rand
	killed bool // a node has died
	script []string
}

// strike injects one fault into one component and waits.
func (d *director) strike() {
	wait := time.Duration(d.r.ExpFloat64() * float64(300*time.Millisecond))
	switch d.r.IntN(8) {
	case 0:
		d.switchover()
	case 1, 2, 3:
		d.atEvent()
	case 4:
		d.jitter()
	default:
		if d.hit(d.draw()) {
			wait += 1500 * time.Millisecond
		}
	}
	wait = min(wait, 4*time.Second)
	d.note(wait.Round(time.Millisecond).String())
	time.Sleep(wait)
}

func (d *director) note(what string) { d.script = append(d.script, what) }

// draw chooses a component.
func (d *director) draw() (kind string, n int) {
	kind = []string{"n", "n", "n", "s", "s", "p"}[d.r.IntN(6)]
	return kind, d.r.IntN(len(d.parts(kind)))
}

func (d *director) parts(kind string) []up.Process {
	s := d.State()
	return map[string][]up.Process{"n": s.Nodes, "s": s.Sentinels, "p": s.Proxies}[kind]
}

// hit kills, freezes or resumes a component. It reports whether the caller should wait until the
// others consider it down.
func (d *director) hit(kind string, i int) (long bool) {
	p := d.parts(kind)[i]
	name := fmt.Sprintf("%s%d", kind, i+1)
	switch {
	case p.PID == 0 || !harness.IsAlive(p.PID): // up has not started it again, or not yet noticed
		d.note(name + " is dead")
	case slices.Contains(d.Frozen, p):
		d.note("thaw " + name)
		d.Thaw(p)
	case d.r.IntN(2) == 0 || kind == "n" && d.killed:
		d.note("freeze " + name)
		d.Freeze(p)
		return d.r.IntN(3) == 0
	default:
		d.killed = d.killed || kind == "n"
		d.note("kill " + name)
		d.Kill(p)
	}
	return false
}

// switchover asks for a planned change of the master. It may be refused.
func (d *director) switchover() {
	sentinels := d.parts("s")
	p := sentinels[d.r.IntN(len(sentinels))]
	_, err := harness.Do(d.T, 300*time.Millisecond, p.Addr, "SENTINEL", "FAILOVER", up.Group)
	d.note(fmt.Sprintf("switchover (%v)", err))
}

// atEvent starts a failover and injects a fault when a sentinel announces one of its steps.
func (d *director) atEvent() {
	i := d.r.IntN(len(d.parts("s")))
	p := d.parts("s")[i]
	if p.PID == 0 || !harness.IsAlive(p.PID) || slices.Contains(d.Frozen, p) {
		return
	}
	heard := d.Events(p.Addr)
	if d.r.IntN(2) == 0 {
		d.switchover()
	} else if t, err := d.Topology(); err == nil {
		for k, n := range d.parts("n") {
			if n.Addr == t.Master.Addr {
				d.hit("n", k)
			}
		}
	}
	name := []string{"+sdown", "+odown", "+new-epoch", "+selected-slave", "+promoted-slave", "+switch-master", "+reboot"}[d.r.IntN(7)]
	for timeout := time.After(2500 * time.Millisecond); ; {
		select {
		case e, ok := <-heard:
			if ok && e.Name != name {
				continue
			}
			d.note(fmt.Sprintf("at %s of s%d (%v):", name, i+1, ok))
			time.Sleep(time.Duration(d.r.IntN(3)*d.r.IntN(20)) * time.Millisecond)
			d.hit(d.draw())
		case <-timeout:
			d.note("no " + name)
		}
		return
	}
}

// jitter freezes components briefly, so that messages arrive in unusual orders.
func (d *director) jitter() {
	times := 5 + d.r.IntN(20)
	for range times {
		kind, i := d.draw()
		p := d.parts(kind)[i]
		if p.PID == 0 || !harness.IsAlive(p.PID) || slices.Contains(d.Frozen, p) {
			continue
		}
		d.Freeze(p)
		time.Sleep(time.Duration(1+d.r.IntN(60)) * time.Millisecond)
		d.Thaw(p)
	}
	d.note(fmt.Sprintf("%d moments", times))
}
