package maxmemory

import (
	"fmt"
	"time"

	"holdfast/backend/internal/info"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// cause is a way in which the memory can be full.
type cause int

const (
	atMaxMemory cause = iota
	atMachineLimit
	largeRequest
	atCapacity
	causes
)

var causeNames = [causes]string{"maxmemory", "the machine's limit", "a large request", "the node's capacity"}

// shortage is a period in which one cause recurs. A node at its limit crosses it many times a second, so the log and
// the notice follow the period, and not each crossing.
type shortage struct {
	began, seen time.Time // zero outside a period; seen advances at most once a second
	text        string    // as of seen
}

const (
	shortageEndsAfter = time.Minute
	limitNoticeFor    = 3 * time.Second // short, so that the operator sees that a remedy has worked
	nearCapacity      = 56 << 30        // from here on, a value may find no gap in the store's 64 GiB of addresses
)

// NoteRefusal records why a client gets -OOM. It ignores an error that a script has made up.
func (g *Governor) NoteRefusal(now time.Time) {
	switch g.noteLimits(now); {
	case g.Short:
	case g.denied:
		g.noteShortage(largeRequest, now)
	case !g.Full && g.Store.ResidentMemory() > nearCapacity:
		g.noteShortage(atCapacity, now)
	}
	g.denied = false
}

// noteLimits records the causes that are states of the node.
func (g *Governor) noteLimits(now time.Time) {
	if g.Short {
		g.noteShortage(atMachineLimit, now)
	}
	if g.Role.Kind == role.Master && (g.Full && g.overMaxMemory() > 0 || g.staysAtMaxMemory()) {
		g.noteShortage(atMaxMemory, now)
	}
}

// staysAtMaxMemory reports whether a node that was full has less than 5% of room. The buffers of the refused requests
// are often all that exceeded the limit, and the next ones will do so again.
func (g *Governor) staysAtMaxMemory() bool {
	return !g.shortages[atMaxMemory].began.IsZero() && g.overMaxMemory() > -g.limit/20 && !(g.evicts && g.Store.Evictable())
}

func (g *Governor) noteShortage(c cause, now time.Time) {
	s := &g.shortages[c]
	if now.Sub(s.seen) >= time.Second {
		s.seen, s.text = now, g.describe(c)
	}
	if s.began.IsZero() {
		s.began = now
		g.Log.Warn("Low memory: " + s.text)
	}
}

// Shortages returns a notice for each current shortage, and logs those that have ended. The node calls it at least
// once a second.
func (g *Governor) Shortages(now time.Time) (cs protocol.Conditions) {
	g.noteLimits(now)
	for c := range causes {
		switch s := &g.shortages[c]; {
		case s.began.IsZero():
		case now.Sub(s.seen) > shortageEndsAfter:
			g.Log.Info("Memory is no longer low: the shortage has not recurred for a minute", "cause", causeNames[c])
			*s = shortage{}
		case now.Sub(s.seen) < limitNoticeFor || c == largeRequest || c == atCapacity:
			cs.Noticef("memory-full", "%s", s.text)
			cs.Began(s.began)
		}
	}
	return cs
}

// describe returns the use, the limit and the remedy.
func (g *Governor) describe(c cause) string {
	const refuses = "the memory is full, and commands that need more are refused with -OOM"
	limits := g.Guard.Limits()
	use := fmt.Sprintf("the node uses %s (data %s, clients %s)", info.Human(g.Used()-g.Uncounted()), info.Human(g.Store.UsedMemory()), info.Human(g.ForClients()))
	machine := fmt.Sprintf("its limit is %s (%s), of which other processes leave %s, and it keeps %s in reserve",
		info.Human(limits.Most), limits.Source, info.Human(limits.Budget), info.Human(limits.Reserved()+limits.Everyday()))
	switch c {
	case atMaxMemory:
		state := refuses
		if g.overMaxMemory() <= 0 {
			state = "the memory was full, and less than 5% is free, so commands may get -OOM again"
		}
		return fmt.Sprintf("%s: %s, maxmemory is %s, and the policy %s has no key to evict. Delete keys, raise the limit with CONFIG SET maxmemory, "+
			"or, for a cache, choose a maxmemory-policy that evicts more", state, use, info.Human(g.limit), g.Config().MaxMemoryPolicy)
	case atMachineLimit:
		return fmt.Sprintf("%s: %s; %s. Delete keys, or give the node more memory", refuses, use, machine)
	case largeRequest:
		return fmt.Sprintf("a request, reply or script was too large for the remaining memory, and got -OOM: %s; %s. Make it smaller, or give the node more memory", use, machine)
	}
	return fmt.Sprintf("%s: %s, and can hold at most 64G. Delete keys, or move some to another group", refuses, use)
}
