package serve

import (
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/topology"
)

func TestRemovalLeavesEnoughReplicas(t *testing.T) {
	group := &topology.Topology{Master: topology.Node{Addr: "a:1"}, Replicas: []topology.Node{{Addr: "b:1"}, {Addr: "c:1"}}}
	for _, c := range []struct {
		host, acks, policy string
		refused            bool
	}{
		{"a", "2", "strict", true},
		{"c", "2", "strict", true},
		{"c", "1", "strict", false},
		{"c", "2", "degrade", false},
		{"d", "2", "strict", false}, // a machine without a node
	} {
		settings := map[string]resp.Value{"write-acks": {Text: c.acks}, "write-acks-policy": {Text: c.policy}}
		if err := (&removal{host: c.host}).checkWriteAcks(settings, group); (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestRemovalAdvisesWriteAcks(t *testing.T) {
	for _, c := range []struct {
		machines   int
		acks, want string
	}{
		{4, "2", ""},
		{3, "2", "SENTINEL SET m write-acks 1 "},
		{4, "3", "SENTINEL SET m write-acks 1 "},
		{3, "1", ""},
		{1, "1", ""},
	} {
		got := (&removal{group: "m"}).writeAcksAdvice(map[string]resp.Value{"write-acks": {Text: c.acks}}, c.machines)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRemovalDoesNotWaitForLostNodes(t *testing.T) {
	lost, loading := &topology.Topology{Reason: "run SENTINEL FAILOVER m FORCE on any sentinel"}, &topology.Topology{Reason: "still loading: b:1"}
	if !needsOperator(lost, 2*restartWait) || needsOperator(lost, 0) || needsOperator(loading, stepWait) {
		t.Error("a removal must give up early exactly if the group waits for nodes that stay down")
	}
}

func TestNewGroupSurvivesAMinority(t *testing.T) {
	p := plan{options: &options{}, self: "a"}
	for machines, want := range map[string]string{"a": "1", "abc": "1", "abcd": "1", "abcde": "2", "abcdef": "2", "abcdefg": "3"} {
		got := p.membership(entrance{machines: strings.Split(machines, "")})
		if got.Value(conf.Sentinel, "monitor.write-acks") != want {
			t.Errorf("%d machines: got %v, want write-acks %s", len(machines), got, want)
		}
	}
}

// forgetfulSentinel confirms every removal of the member c, but commits only the second. After the first, the member
// is absent from one list, and then returns, as when a new leader lacks the entry.
type forgetfulSentinel struct {
	removals atomic.Int32
	hidden   bool
}

func (s *forgetfulSentinel) reply(request string) []byte {
	committed := s.removals.Load() > 1
	switch {
	case strings.HasPrefix(request, "HOLDFAST WATCH"):
		t := topology.Topology{Group: "m", Sentinels: []string{"a:26379", "c:26379"}}
		if committed {
			t.Sentinels = t.Sentinels[:1]
		}
		return resp.AppendBulk(nil, t.Marshal())
	case request == "SENTINEL RAFT LIST":
		hosts := []string{"a", "c"}
		if committed || s.hidden {
			hosts = hosts[:1]
		}
		s.hidden = false
		list := resp.AppendArray(nil, len(hosts))
		for _, host := range hosts {
			list = resp.AppendCommand(list, "id", host, "address", host+":27379")
		}
		return list
	case request == "SENTINEL RAFT REMOVE c":
		s.removals.Add(1)
		s.hidden = true
	}
	return resp.AppendSimple(nil, "OK")
}

func TestRemovalIsRepeatedUntilCommitted(t *testing.T) {
	var sentinel forgetfulSentinel
	r := removal{host: "c", group: "m", sentinel: testkit.StartScripted(t, sentinel.reply)}
	err := r.removeSentinel(t.Context(), 1)
	if removals := sentinel.removals.Load(); err != nil || removals != 2 {
		t.Errorf("got %v after %d removals, want success after 2", err, removals)
	}
}
