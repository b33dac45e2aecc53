package dataclock

import (
	"testing"
	"time"
)

const (
	second = 1000
	minute = 60 * second
	noon   = 1_700_000_000_000
)

// pair is a master and a replica whose clocks are right at first. Their processes started at different times.
type pair struct {
	master, replica Instant
	clock           Clock
}

func (p *pair) pass(ms int64) {
	p.master = Instant{p.master.Wall + ms, p.master.Steady + ms}
	p.replica = Instant{p.replica.Wall + ms, p.replica.Steady + ms}
}

func (p *pair) handshake(delay int64) {
	r := Parse(Reading{"m", p.master}.String())
	p.pass(delay)
	p.clock.Adopt(r, time.Duration(delay)*time.Millisecond, p.replica)
}

func (p *pair) heartbeat(delay int64) {
	r := Reading{"m", p.master}
	p.pass(delay)
	p.clock.Update(r, p.replica)
}

func TestReplicaHasTheTimeOfItsMaster(t *testing.T) {
	for name, c := range map[string]struct {
		story  func(p *pair)
		within int64
	}{
		"right clocks, a slow handshake":          {func(p *pair) { p.handshake(5 * second) }, 0},
		"right clocks, a slow handshake, and lag": {func(p *pair) { p.handshake(300); p.heartbeat(400); p.heartbeat(100) }, 0},
		"ahead at the start":                      {func(p *pair) { p.replica.Wall += minute; p.handshake(1) }, 1},
		"behind at the start":                     {func(p *pair) { p.replica.Wall -= minute; p.handshake(1) }, 1},
		"set ahead later":                         {func(p *pair) { p.handshake(1); p.replica.Wall += minute }, 1},
		"set back later":                          {func(p *pair) { p.handshake(1); p.replica.Wall -= minute }, 1},
		"ahead, a slow handshake":                 {func(p *pair) { p.replica.Wall += second; p.handshake(5 * second); p.heartbeat(1) }, 1},
		"the master is set ahead":                 {func(p *pair) { p.handshake(1); p.master.Wall += minute; p.heartbeat(second) }, 1},
		"the master is set back":                  {func(p *pair) { p.handshake(1); p.master.Wall -= minute; p.heartbeat(second) }, 1},
		"lag":                                     {func(p *pair) { p.handshake(1); p.heartbeat(30 * second) }, 0},
		"a reading of a former master": {func(p *pair) {
			p.handshake(1)
			p.clock.Update(Reading{"former", Instant{noon + minute, p.master.Steady}}, p.replica)
		}, 0},
		"a reading from before the master was set": {func(p *pair) {
			old := Reading{"m", Instant{noon + minute, p.master.Steady - 1}}
			p.handshake(1)
			p.clock.Update(old, p.replica)
		}, 0},
		"a replica that runs fast": {func(p *pair) { p.drift(2) }, 5},
		"a replica that runs slow": {func(p *pair) { p.drift(-2) }, 5},
		"a sub-replica": {func(p *pair) {
			p.replica.Wall += minute
			p.handshake(1)
			p.clock.Adopt(p.clock.Relayed(p.replica), 0, p.replica)
			p.master.Wall -= minute
			p.heartbeat(1)
		}, 1},
	} {
		p := &pair{master: Instant{noon, 7 * minute}, replica: Instant{noon, second}}
		c.story(p)
		p.pass(second)
		if off := p.replica.Wall - p.clock.Skew(p.replica) - p.master.Wall; max(off, -off) > c.within {
			t.Errorf("%s: the replica's time is off by %d ms", name, off)
		}
	}
}

// drift lets a day pass in which the replica's clocks gain some milliseconds between heartbeats.
func (p *pair) drift(gain int64) {
	p.handshake(1)
	for range 24 * 60 * 6 {
		p.pass(10 * second)
		p.replica = Instant{p.replica.Wall + gain, p.replica.Steady + gain}
		p.heartbeat(1)
	}
}

func TestOwnClockWithoutAReading(t *testing.T) {
	now := Instant{noon, 0}
	for _, text := range []string{"", "m", "m:1", "m:x:1", "m:1:99999999999999999", ":1:1"} {
		var c Clock
		c.Adopt(Parse("m:1:1:later"), 0, now)
		if c.Skew(now) != noon-1 {
			t.Fatal("the first reading was not adopted")
		}
		if c.Adopt(Parse(text), 0, now); c.Skew(now) != 0 || c.Relayed(now).String() != "" {
			t.Errorf("after %q the node still follows a clock", text)
		}
	}
}

func TestMasterNoticesThatItsClockWasSet(t *testing.T) {
	var c Clock
	c.Announced(Instant{noon, 0})
	for step, want := range map[int64]bool{0: false, 1: false, -1: false, second: true, -second: true} {
		if got := c.WasSet(Instant{noon + minute + step, minute}); got != want {
			t.Errorf("a step of %d ms: %v", step, got)
		}
	}
}

func TestLateReadingAfterALongSilence(t *testing.T) {
	after := func(ms int64) Instant { return Instant{Wall: 1e12 + ms, Steady: ms} }
	for _, silence := range []int64{60_000, 3600_000, 1e10} {
		var c Clock
		c.Adopt(Reading{"m", after(0)}, 0, after(0))
		c.Update(Reading{"m", after(silence)}, after(silence+225))
		if skew := c.Skew(after(silence + 300)); skew != 0 {
			t.Errorf("after %d ms, a correct clock counts as %d ms ahead", silence, skew)
		}
	}
}
