package failover

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
	"holdfast/election/internal/roster"
)

// electorate is a generated set of proxies, some of which have lost the master.
type electorate struct {
	roster  roster.Roster
	reports [3][]protocol.Outage // by sentinel; the first hears every proxy that reports
	large   bool                 // only large packets are lost

	voters          int // live proxies without a token, and tokens with a live proxy
	trusted, tokens int // those of each kind that report
}

func drawElectorate(r *rand.Rand) *electorate {
	e, g := &electorate{large: r.IntN(3) == 0}, &group.Group{Tokens: map[string]group.Token{}}
	var all roster.List
	heard := make([]roster.List, len(e.reports))
	for i := range 1 + r.IntN(8) {
		name, token, via, size, count := fmt.Sprint("p", i), "", "host", 1, &e.trusted
		if r.IntN(3) == 0 {
			token, via, size, count = name+".1", group.ViaToken, 1+r.IntN(4), &e.tokens
			g.Tokens[name] = group.Token{ID: token}
		}
		live := r.IntN(4) > 0
		cutOff := live && r.IntN(2) == 0
		if live {
			e.voters++
		}
		if cutOff {
			*count++
		}
		for k := range size {
			id := fmt.Sprint(name, "/", k)
			p := group.Proxy{ProxyMember: protocol.ProxyMember{ID: id}, Addr: id, Token: token}
			all = append(all, p)
			if at := r.IntN(len(heard)); cutOff {
				for _, at := range []int{0, at} {
					heard[at] = append(heard[at], p)
					e.reports[at] = append(e.reports[at], protocol.Outage{Witness: cmp.Or(token, id), Via: via})
				}
			} else if live {
				heard[at] = append(heard[at], p)
			}
		}
	}
	for minute, lists := range [][]roster.List{{all}, heard, heard} {
		e.roster.Lead(group.NewState(), g, 1, lists, time.Unix(int64(60*minute), 0))
	}
	return e
}

// failsOver plays the reports. Tokens claim to reach the given nodes, and the other proxies reach both replicas.
func (e *electorate) failsOver(t *testing.T, tokensReach ...string) bool {
	watch := func(g *group.Group, a *Answers, now time.Time) {
		a.Level = group.LevelProgress
		for sentinel, reports := range e.reports {
			for _, o := range reports {
				o.RunID, o.Epoch, o.For, o.Connects, o.DropsLarge = "a", g.Epoch, time.Minute, e.large, e.large
				if o.Reached = g.Others(); o.Via == group.ViaToken {
					o.Reached = tokensReach
				}
				a.OutageReported(o, fmt.Sprint(sentinel), e.roster.Votes(), now)
			}
		}
	}
	end, _, _ := story{say: stallStory{}.say, watch: watch}.play(t, 6*time.Second, func(a Action) bool {
		switch commit, _ := a.(Commit); commit.Command.(type) {
		case *group.Seal, *group.Switch:
			return true
		}
		return false
	})
	return end != nil
}

// A majority of the live voters causes a failover, unless it is a single token. Fewer do so only if they have no
// token, and are half of the voters or lose large packets. Proxies that are gone change nothing.
func TestOutageMajority(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		e := drawElectorate(rand.New(rand.NewPCG(seed, 0)))
		votes := e.trusted + e.tokens
		want := 2*votes > e.voters && votes > 1 || e.trusted > 0 && (e.large || 2*e.trusted >= e.voters)
		if got := e.failsOver(t, "b", "c"); got != want {
			t.Errorf("seed %d: %d proxies and %d tokens of %d voters, large packets %v: failover %v", seed, e.trusted, e.tokens, e.voters, e.large, got)
		}
		if 2*e.trusted > e.voters && !e.failsOver(t) {
			t.Errorf("seed %d: a token that reaches no node overrules the majority", seed)
		}
	}
}
