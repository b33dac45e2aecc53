package roster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

var start = time.Unix(1e9, 0)

// proxies reads words such as "a" or "a,sidecar". The first letter is the address.
func proxies(text string) (l List) {
	for word := range strings.FieldsSeq(text) {
		id, trait, _ := strings.Cut(word, ",")
		p := group.Proxy{Addr: id[:1], Version: "0.3.0", Unnamed: trait == "unnamed", Plain: trait == "plain"}
		p.ProxyMember = protocol.ProxyMember{ID: id, Sidecar: trait == "sidecar", Machine: trait}
		if strings.Contains(trait, ".") {
			p.Token = trait
		}
		l = append(l, p)
	}
	return l
}

func ids(l List) string {
	var all []string
	for _, p := range l {
		all = append(all, map[bool]string{true: "-"}[p.Gone()]+p.ID)
	}
	return strings.Join(all, " ")
}

func TestRules(t *testing.T) {
	state, g := &group.State{Departed: []string{"removed"}}, &group.Group{Tokens: map[string]group.Token{"t": {ID: "t.1"}}}
	for name, c := range map[string]struct {
		before, after string // "|" separates the sentinels
		lasts         time.Duration
		want, kinds   string
		votes         int
	}{
		"restarting":             {"a b", "a", goneAfter - 1, "a b", "", 1},
		"gone":                   {"a b", "a", time.Hour, "a -b", "proxy-gone", 1},
		"all gone":               {"a b", "", goneAfter, "-a -b", "no-proxy", 0},
		"never any":              {"", "", time.Hour, "", "", 0},
		"heard by one":           {"a b", "a|a b", time.Hour, "a b", "", 2},
		"replaced":               {"a", "a2", 0, "a2", "", 1},
		"a token at its address": {"a", "a2,t.1", goneAfter, "-a a2", "proxy-gone", 1},
		"machine removed":        {"a b,removed", "a", 0, "a", "", 1},
		"token revoked":          {"a b,t.0 c,t.1", "a", goneAfter, "a -c", "proxy-gone", 1},
		"sidecar":                {"a b,sidecar", "a", sidecarFor, "a", "", 1},
		"last sidecar":           {"b,sidecar", "", time.Hour, "-b", "proxy-gone", 0},
		"old and stopped":        {"a b,unnamed", "a", 0, "a", "", 1},
		"old with two addresses": {"", "a,unnamed|b,unnamed", 0, "a", "", 1},
		"plain and gone":         {"a b,plain", "a", goneAfter, "a -b", "proxy-gone proxy-plain", 1},
		"TLS where it can":       {"", "a,plain|a", 0, "a", "", 1},
	} {
		var r Roster
		var heard []List
		for text := range strings.SplitSeq(c.after, "|") {
			heard = append(heard, proxies(text))
		}
		r.Lead(state, g, 1, []List{proxies(c.before)}, start)
		r.Lead(state, g, 1, heard, start)
		r.Lead(state, g, 1, heard, start.Add(c.lasts))
		var cs protocol.Conditions
		var kinds []string
		list := r.View(g, nil, start.Add(c.lasts))
		list.ReportGone(&cs, "g")
		list.ReportPlain(&cs)
		for _, c := range cs {
			kinds = append(kinds, c.Kind)
		}
		if ids(list) != c.want || strings.Join(kinds, " ") != c.kinds || r.Votes() != c.votes {
			t.Errorf("%s: %q with %v and %d votes", name, ids(list), kinds, r.Votes())
		}
	}
}

func TestChangeOfLeaderLosesNoProxy(t *testing.T) {
	state, g := group.NewState(), new(group.Group)
	var first, follower, restarted Roster
	lead := func(r *Roster, term uint64, live, want string, followers ...*Roster) {
		t.Helper()
		r.Lead(state, g, term, []List{proxies(live)}, start)
		for _, f := range followers {
			f.Follow(r.Answer(f.Report(nil, term)), term, start)
		}
		for _, f := range append(followers, r) {
			if got := ids(Bounded(f.View(g, nil, start))); got != want {
				t.Errorf("a sentinel lists %q, want %q", got, want)
			}
		}
	}
	lead(&first, 1, "a b", "a b", &follower)
	lead(&first, 1, "a c", "a b c") // cut off
	lead(&restarted, 2, "a d", "a b d", &follower)
	lead(&restarted, 2, "a", "a b c d", &first, &follower)
	restarted.Reset(func(string) bool { return false })
	lead(&restarted, 2, "a", "a", &first, &follower)
	g.Proxies = proxies("e").byID() // committed, but in no copy yet
	lead(&follower, 3, "a", "a e", &first)
	if got := ids(first.View(g, proxies("e f"), start.Add(copyFor))); got != "e f -a" {
		t.Errorf("without a leader: %q", got)
	}
}

func TestResetKeepsTheProxyOfARunningMachine(t *testing.T) {
	state, g := group.NewState(), new(group.Group)
	var r Roster
	r.Lead(state, g, 1, []List{proxies("a b,running c,lost d")}, start)
	r.Lead(state, g, 1, []List{proxies("a")}, start)
	now := start.Add(goneAfter)
	r.Lead(state, g, 1, []List{proxies("a")}, now)
	r.Reset(func(machine string) bool { return machine == "running" })
	if got := ids(r.View(g, nil, now)); got != "a -b" {
		t.Errorf("the list is %q", got)
	}
}

func TestOnlyChangesAreCommitted(t *testing.T) {
	state, _, err := group.NewState().Apply(group.Encode("g", start, &group.Create{Name: "g", ID: "id", Master: "m:1"}))
	var r Roster
	var seconds []int
	for i := 0; i < 20 && err == nil; i++ {
		live := "a c,unnamed"
		if i < 10 && i != 3 {
			live += " b"
		}
		r.Lead(state, state.Groups["g"], 1, []List{proxies(live)}, start.Add(time.Duration(i)*time.Second))
		if c := r.Change(state.Groups["g"]); c != nil {
			state, _, err = state.Apply(group.Encode("g", start, c))
			seconds = append(seconds, i)
		}
	}
	if got := ids(Bounded(new(Roster).known(state.Groups["g"]))); err != nil || fmt.Sprint(seconds) != "[0 15]" || got != "a -b" {
		t.Errorf("entries at the seconds %v record %q; %v", seconds, got, err)
	}
}

func TestLimits(t *testing.T) {
	for limit, edit := range map[int]func(*group.Proxy){
		maxListed - 1: func(p *group.Proxy) { p.Token = p.ID },
		maxByToken:    func(p *group.Proxy) { p.Token = "t.1" },
		maxGone:       func(p *group.Proxy) { p.GoneAt = 1 },
	} {
		var all List
		for i := range 2 * maxListed {
			all = append(all, proxies(fmt.Sprint(i))...)
			edit(&all[i])
		}
		if kept := Bounded(append(all, proxies("z")...)); len(kept) != limit+1 || kept[0].ID != "z" {
			t.Errorf("limit %d: %d are kept, first %+v", limit, len(kept), kept[0])
		}
	}
}

func TestOnlyLiveProxiesHaveAVote(t *testing.T) {
	for _, c := range []struct {
		before, now, witness string
		want                 bool
	}{
		{"a b c", "a b c", "host:6380 id c", true},
		{"a b c", "a b", "host:6380 id c", false},
		{"a b", "a b", "host:6380 id c", false},
		{"a b,t.1", "a b,t.1", "token t.1", true},
		{"a b,t.1", "a", "token t.1", false},
		{"a", "a b,unnamed", "host:6380 pid 7", true},
	} {
		var r Roster
		for _, heard := range []string{c.before, c.now} {
			r.Lead(new(group.State), new(group.Group), 1, []List{proxies(heard)}, start)
		}
		if r.HasVote(c.witness) != c.want {
			t.Errorf("%+v: got %t", c, !c.want)
		}
	}
}
