package consensus

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// setup is how one member protects its raft port.
type setup struct {
	Passwords
	tls string // "", "implied" or "optional"
}

func secret(s string) setup { return setup{Passwords: Passwords{Implied: s}} }

// changingTrio is three members on sockets, whose setups change.
type changingTrio struct {
	*trio
	certificate string
	setups      map[string]*atomic.Pointer[setup]
	ticking     map[string]func() // ends the calls of AdvanceTransition
	commits     int
}

func newChangingTrio(t *testing.T, first setup) *changingTrio {
	c := &changingTrio{trio: emptyTrio(t), certificate: selfsigned.File(t, "sentinels"), setups: map[string]*atomic.Pointer[setup]{}, ticking: map[string]func(){}}
	c.network = nil
	base := freeport.Range(t, 3)
	for i := range c.members {
		c.members[i].Addr = fmt.Sprintf("127.0.0.1:%d", base+i)
	}
	for _, m := range c.members {
		c.startWith(m.ID, first)
	}
	c.commit()
	return c
}

func (c *changingTrio) configure(cfg *Config, now *atomic.Pointer[setup]) {
	cfg.Timeout = DefaultTimeout
	cfg.Passwords = func() Passwords { return now.Load().Passwords }
	if mode := now.Load().tls; mode != "" {
		cfg.TLS = mutualTLS(c.t, c.certificate, mode == "optional")
		cfg.TLS.Implied = mode == "implied"
	}
}

func (c *changingTrio) startWith(id string, s setup) {
	c.setups[id] = new(atomic.Pointer[setup])
	c.setups[id].Store(&s)
	c.open(id, func(cfg *Config) { c.configure(cfg, c.setups[id]) })
	n := c.nodes[id]
	ctx, cancel := context.WithCancel(c.t.Context())
	var ticks sync.WaitGroup
	ticks.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			n.AdvanceTransition()
		}
	})
	c.ticking[id] = func() { cancel(); ticks.Wait() }
	c.t.Cleanup(c.ticking[id])
}

// halt stops a member. The other two must still commit.
func (c *changingTrio) halt(id string) {
	c.t.Helper()
	c.ticking[id]()
	c.stop(id)
	c.commit()
}

// commit waits until all running members have applied a new entry.
func (c *changingTrio) commit() {
	c.t.Helper()
	c.commits++
	entry := fmt.Sprint("entry ", c.commits)
	testkit.Eventually(c.t, "all members apply "+entry, func() bool {
		applied := 0
		for id, n := range c.nodes {
			if entries, _ := c.lists[id].get(); slices.Contains(entries, entry) {
				applied++
			} else if n.IsLeader() {
				_ = propose(n, entry) // repeated after an election
			}
		}
		return applied == len(c.nodes)
	})
}

// awaitLaggards waits until the member id reports exactly the given others.
func (c *changingTrio) awaitLaggards(id string, want ...string) {
	c.t.Helper()
	testkit.Eventually(c.t, fmt.Sprint(id, " reports ", want), func() bool {
		var cs protocol.Conditions
		c.nodes[id].ReportLaggards(&cs)
		return slices.EqualFunc(cs, want, func(c protocol.Condition, id string) bool { return strings.Contains(c.Text, "sentinel "+id+" ") })
	})
}

func (c *changingTrio) awaitSettled() {
	c.t.Helper()
	for id, n := range c.nodes {
		testkit.Eventually(c.t, id+" adopts its setup", func() bool { return n.transition.current().Wanted == n.cfg.protection() })
		c.awaitLaggards(id)
	}
	c.commit()
}

// admits reports whether s1 lets a caller with that setup pass the handshake as the given member.
func (c *changingTrio) admits(s setup, as Member) bool {
	var now atomic.Pointer[setup]
	now.Store(&s)
	cfg := c.config(as.ID)
	c.configure(&cfg, &now)
	return newNode(cfg).askMember(c.t.Context(), c.members[0], Identity{Self: as}).Self.ID == "s1"
}

// The members change their setup one at a time. Any two of them commit at every step, and in the end the first setup is
// refused, unless it has the same secret as the last.
func TestTransitions(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	optional := func(password, secret string) setup {
		return setup{Passwords: Passwords{All: []string{password}, Implied: secret}}
	}
	required := func(password string) setup {
		return setup{Passwords: Passwords{All: []string{password}, Required: true}}
	}
	both := setup{Passwords: Passwords{Implied: "a"}, tls: "implied"}
	for name, x := range map[string]struct {
		setups           []setup
		restarts, admits bool
	}{
		"a secret and TLS are added":    {setups: []setup{{}, both}, restarts: true},
		"TLS is added":                  {setups: []setup{secret("a"), both}, restarts: true},
		"TLS is removed":                {setups: []setup{both, {both.Passwords, "optional"}, secret("a")}, restarts: true},
		"a secret is added by reload":   {setups: []setup{{}, secret("a")}},
		"a secret changes by reload":    {setups: []setup{secret("a"), secret("b")}},
		"a secret changes by restart":   {setups: []setup{secret("a"), secret("b")}, restarts: true},
		"a secret is removed":           {setups: []setup{secret("a"), {}}, restarts: true},
		"a secret becomes the password": {setups: []setup{secret("a"), required("a")}, admits: true},
		"the password becomes a secret": {setups: []setup{required("a"), secret("a")}, admits: true},
		"to another password":           {setups: []setup{secret("a"), optional("p", "a"), required("p")}},
		"from another password":         {setups: []setup{required("p"), optional("p", ""), secret("a")}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newChangingTrio(t, x.setups[0])
			for _, next := range x.setups[1:] {
				for _, m := range c.members {
					if x.restarts {
						c.halt(m.ID)
						c.startWith(m.ID, next)
					} else {
						c.setups[m.ID].Store(&next)
					}
					c.commit()
				}
				c.awaitSettled()
			}
			if got := c.admits(x.setups[0], c.members[1]); got != x.admits {
				t.Errorf("a caller with the first setup is admitted: %v", got)
			}
		})
	}
}

// Only a member that has never shown a protection may do without it, also after a restart.
func TestOnlyLaggardsAreAdmitted(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	both, onlyTLS := setup{Passwords: Passwords{Implied: "a"}, tls: "implied"}, setup{tls: "implied"}
	c := newChangingTrio(t, setup{})
	s2, s3, outsider := c.members[1], c.members[2], Member{"s4", "127.0.0.1:1"}
	c.halt("s1")
	c.startWith("s1", both)
	c.awaitLaggards("s1", "s2", "s3")
	c.halt("s2")
	c.startWith("s2", both)
	c.awaitLaggards("s1", "s3")
	c.halt("s1")
	c.ticking["s2"]()
	c.stop("s2")
	c.startWith("s1", both)
	for _, s := range []setup{{}, onlyTLS, secret("a")} {
		for as, want := range map[Member]bool{s2: false, s3: true, outsider: false} {
			if got := c.admits(s, as); got != want {
				t.Errorf("%+v as %s is admitted: %v", s, as.ID, got)
			}
		}
	}
	conn, err := newNode(c.config("s3")).dial(t.Context(), c.members[0].Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(rpcTimeout))
	conn.Write([]byte{0, 0x80}) // an empty AppendEntries, without the handshake
	if n, _ := conn.Read(make([]byte, 1)); n > 0 {
		t.Error("raft answers a caller that has not named itself")
	}
}

func TestNewGroupHasNoTransition(t *testing.T) {
	t.Parallel()
	both := setup{Passwords: Passwords{Implied: "a"}, tls: "implied"}
	c := newChangingTrio(t, both)
	for _, s := range []setup{{}, {tls: "implied"}, secret("a"), {Passwords{Implied: "b"}, "implied"}} {
		if c.admits(s, c.members[1]) {
			t.Errorf("%+v is admitted", s)
		}
	}
	if !c.admits(both, c.members[1]) {
		t.Error("a caller with the secret and TLS is refused")
	}
}
