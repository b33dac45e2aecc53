package serve

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"holdfast/conf"
)

func TestAdmitFromMemory(t *testing.T) {
	down := func(host string) answer { return answer{host: host, err: errors.New("down")} }
	leads := func(host, id, members string) answer {
		return answer{host: host, groupID: id, machines: strings.Split(members, ","), running: true, elected: true, leads: true, led: true}
	}
	follows := func(host, id, members string) answer { a := leads(host, id, members); a.leads = false; return a }
	waits := answer{host: "b", machines: []string{"a", "b"}}
	for _, c := range []struct {
		name, flags string
		answers     []answer
		want        string
	}{
		{"--join is gone", "--join x", []answer{down("x"), follows("b", "g", "a,b,c")}, "{[a b c] b []}"},
		{"--join leads to another group", "--join x", []answer{leads("x", "other", "x"), follows("b", "g", "a,b,c")}, "{[a b c] b []}"},
		{"only the other group answers", "--join x", []answer{leads("x", "other", "x"), down("b")}, "waiting for x (it belongs to another group"},
		{"the other group is new", "--join x", []answer{leads("x", "", "x"), down("b")}, "waiting for x (it belongs to another group"},
		{"the other group has another password", "--join x", []answer{refuses("x"), down("b")}, "waiting for x"},
		{"a member's address is reused", "--peers a,b,c", []answer{leads("b", "other", "a,b"), down("c")}, "waiting for b"},
		{"the group has no leader", "--join x", []answer{down("x"), {host: "b", running: true, machines: []string{"a", "b"}}}, "{[a b] b []}"},
		{"the group was bootstrapped again", "--join b", []answer{leads("b", "", "b")}, "{[b] b []}"},
		{"a founder finds its group", "--peers a", []answer{down("b"), leads("c", "g", "a,b,c")}, "{[a b c] c []}"},
		{"a founder is cut off", "--peers a", []answer{down("b"), down("c")}, "{[a]  [b c]}"},
		{"all peers have lost their logs", "--peers a,b", []answer{waits, down("c")}, "{[a b]  [c]}"},
	} {
		o, err := parse(strings.Fields(c.flags))
		must(t, err)
		e, err := plan{options: o, self: "a"}.admitFromMemory(memory{"g", []string{"a", "b", "c"}}, c.answers)
		got := fmt.Sprintf("{%v %s %v}", e.machines, e.through, e.awaited)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// member writes the files of the machine ::1, which has entered a group of the given machines.
func member(t *testing.T, flags string, machines ...string) plan {
	t.Helper()
	p, _, err := checked(t, t.TempDir(), "", "--address ::1 "+flags)
	must(t, err)
	must(t, p.write(p.membership(entrance{machines: machines})))
	must(t, os.WriteFile(raftLog(p.dir), nil, 0o600))
	return p
}

func TestMemoryOutlastsAnyDirectory(t *testing.T) {
	for _, kind := range kinds {
		p := member(t, "--peers ::1,b --join gone", "::1", "b")
		must(t, os.RemoveAll(componentDir(p.dir, kind)))
		if got := list(p.memory().machines); got != "::1,b" {
			t.Errorf("without the %s: it remembers %q", kind, got)
		}
		if stays := len(storedMembers(p.dir)) == 2; stays != (kind != conf.Sentinel) {
			t.Errorf("without the %s: it is a member: %v", kind, stays)
		}
		if p.peers, p.join = []string{"::1"}, nil; len(p.memory().machines) > 0 {
			t.Errorf("without the %s: new peers do not count", kind)
		}
	}
}

func TestRestartDropsRemovedMachinesFromTheProxysList(t *testing.T) {
	p := member(t, "--peers ::1", "::1", "b", "c")
	must(t, conf.Rewrite(File(p.dir, conf.Sentinel), conf.Sentinel, conf.Change{Key: "raft.members", Text: "::1=[::1]:27379 c=c:27379"}))
	must(t, p.write(nil))
	if got := list(storedList(p.dir, conf.Proxy, "sentinels")); got != "[::1]:26379,c:26379" {
		t.Errorf("the proxy's sentinels are %s", got)
	}
}
