package serve

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
	"holdfast/election/topology"
)

func refuses(host string) answer { return answer{host: host, err: &view.Refused{Reply: "WRONGPASS"}} }

func TestNodeDoesNotJoinThroughAWitness(t *testing.T) {
	o, err := parse([]string{"--join", "b"})
	if err != nil {
		t.Fatal(err)
	}
	p := plan{options: o, self: "a"}
	for _, c := range []struct{ leader, up, want string }{{"b", "c", "b"}, {"witness", "c", "c"}, {"witness", "a", "b"}} {
		node := func(host string) topology.Node { return topology.Node{Addr: host + ":6379", Up: host == c.up} }
		group := &topology.Topology{Master: node("a"), Replicas: []topology.Node{node("b"), node("c")}}
		e, err := p.admit([]answer{{host: c.leader, machines: []string{"b", "c", "witness"}, running: true, node: p.otherNode(c.leader, group)}})
		if got := p.membership(e).Value(conf.Node, "replicaof"); err != nil || got != c.want+" 6379" {
			t.Errorf("%+v: replicaof is %q, error %v", c, got, err)
		}
	}
}

func TestAdmit(t *testing.T) {
	down := func(host string) answer { return answer{host: host, err: errors.New("down")} }
	waits := func(host, peers string) answer {
		return answer{host: host, machines: strings.Split(peers, ","), groups: []string{"mymaster"}}
	}
	says := func(host, end string) answer {
		return answerOf(host, view.Sentinel{Err: resp.Error(fmt.Sprintf(protocol.PhraseBootstrap, "mymaster", end))})
	}
	starts := func(host, members string) answer { a := waits(host, members); a.running = true; return a }
	follows := func(host, members string) answer { a := starts(host, members); a.elected = true; return a }
	leads := func(host, members string) answer { a := follows(host, members); a.leads = true; return a }
	for _, c := range []struct {
		name, flags string
		answers     []answer
		want        string
	}{
		{"alone", "--peers a", nil, "enter {[a] }"},
		{"any order", "--peers a,b,c", []answer{waits("b", "c,b,a"), waits("c", "a,b,c")}, "enter {[a b c] }"},
		{"a majority is not enough", "--peers a,b,c", []answer{waits("b", "a,b,c"), down("c")}, "waiting for c"},
		{"peers that name themselves", "--peers a,b,c", []answer{says("b", "a,b,c as b"), says("c", "a,b,c as c")}, "enter {[a b c] }"},
		{"a peer of an earlier release", "--peers a,b,c", []answer{says("b", "a,b,c"), says("c", "a,b,c as c")}, "enter {[a b c] }"},
		{"a name leads to another peer", "--peers a,b,c", []answer{says("b", "a,b,c as c"), says("c", "a,b,c as c")}, "waiting for b (its name leads to c)"},
		{"a name leads back here", "--peers a,b", []answer{says("b", "a,b as a")}, "waiting for b (its name leads to a)"},
		{"a peer was faster", "--peers a,b,c", []answer{starts("b", "a,b,c"), down("c")}, "enter {[a b c] }"},
		{"own list differs", "--peers a,b", []answer{waits("b", "a,b,c")}, "the lists of peers differ: this machine has a,b, but b has a,b,c"},
		{"another list differs", "--peers a,b,c", []answer{waits("b", "a,b,c"), waits("c", "a,c")}, "waiting, because the lists"},
		{"emptied", "--peers a,b,c", []answer{down("b"), follows("c", "a,c,d")}, "enter {[a c d] c}"},
		{"two emptied", "--peers a,b,c", []answer{waits("b", "a,b,c"), follows("c", "a,b,c")}, "enter {[a b c] c}"},
		{"removed", "--peers a,b,c", []answer{follows("b", "a,b,c"), leads("c", "b,c")}, "this machine, a, has the peers a,b,c, but the running group has the machines b,c"},
		{"join", "--join b", []answer{follows("b", "b,c")}, "enter {[b c] b}"},
		{"join never bootstraps", "--peers a,b --join b", []answer{waits("b", "a,b")}, "waiting for b"},
		{"another password differs", "--peers a,b,c", []answer{refuses("b"), waits("c", "a,b,c")}, "waiting, because this machine's login is refused by b"},
		{"own password differs", "--peers a,b,c", []answer{refuses("b"), refuses("c")}, "this machine's login is refused by b (WRONGPASS) and c"},
		{"join with a wrong password", "--join b", []answer{refuses("b")}, "this machine's login is refused by b"},
		{"join itself", "--join a", nil, "--join names only this machine"},
		{"not a peer", "--peers b", []answer{down("b")}, "this machine, a, is not among"},
		{"another group name", "--join b --group orders", []answer{leads("b", "b")}, "this machine has the group orders, but b has mymaster"},
	} {
		o, err := parse(strings.Fields(c.flags))
		if err != nil {
			t.Fatal(err)
		}
		e, err := plan{options: o, self: "a"}.admit(c.answers)
		got := fmt.Sprintf("enter {%v %s}", e.machines, e.through)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) || errors.Is(err, errWaiting) != strings.HasPrefix(c.want, "waiting") {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
