package status

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

func written(t *testing.T, r *report, o Options) string {
	t.Helper()
	var out strings.Builder
	if err := r.write(&out, o); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// viaJSON returns what a script reads of r. That must be enough to print the same text.
func viaJSON(t *testing.T, r *report) (read *report) {
	t.Helper()
	if err := json.Unmarshal([]byte(written(t, r, Options{JSON: true})), &read); err != nil {
		t.Fatal(err)
	}
	if got, want := written(t, read, Options{}), written(t, r, Options{}); got != want {
		t.Errorf("the JSON yields\n%s\ninstead of\n%s", got, want)
	}
	return read
}

func TestJSONHasAllThatTheTextHas(t *testing.T) {
	silent, refused := errors.New("silent"), &view.Refused{Addrs: []string{"d:1"}, Reply: "WRONGPASS"}
	proxy := func(addr, kind string, since int64) view.Proxy {
		return view.Proxy{Addr: addr, BackEnd: "cluster", Shards: []view.Shard{{Master: "a:1", ReplicasDown: []string{"b:1"}}},
			Conditions: protocol.Conditions{{Kind: kind, Text: "why", Since: time.Unix(since, 0).UTC()}}}
	}
	ofGroup := func(g view.Group) *report {
		p := &groupStatus{Group: g, verdicts: g.Judge(), lastFailover: &view.Failover{From: "c:1", To: "a:1", Loss: "some"}}
		return p.report(&up.State{Nodes: []up.Process{{Addr: "a:1", PID: 7}}})
	}
	for r, want := range map[*report][]string{
		ofGroup(view.Group{
			Topology: &topology.Topology{Group: "g", Epoch: 2, Phase: topology.Stable, Master: topology.Node{Addr: "a:1"}},
			Nodes: []view.Node{
				{Addr: "a:1", Role: "master", Offset: 9, Zone: "z", Version: "1", DiskTrouble: "full"},
				{Addr: "b:1", Role: "slave", Master: "a:1", Offset: 4, Version: "2", WaitsFor: "it"},
				{Addr: "c:1", Err: silent}, {Addr: "d:1", Err: refused},
			},
			Sentinels: []view.Sentinel{{Addr: "s:1", ID: "s", Outside: []string{"e:1 may not join"}, Members: []view.Member{{ID: "t"}}}},
			Proxies:   []view.Proxy{proxy("p:1", "no-password", 9), proxy("q:1", "no-password", 5)},
		}): {
			`"serving":{"answer":`, `"master":"a:1"`, `"pid":7`, `"behindBytes":5`, `"state":"refused"`, `"topic":"disks"`,
			`{"kind":"no-password","subject":"p:1 q:1","since":"1970-01-01T00:00:05Z","text":"why","from":["proxy p:1","proxy q:1"]}`,
		},
		ofGroup(view.Group{Err: silent, Sentinels: []view.Sentinel{{Addr: "s:1", Err: silent}}}): {`"master":""`, `"nodes":[]`, `"waits":"no sentinel`},
		ofGroup(view.Group{Err: silent, Sentinels: []view.Sentinel{{Addr: "s:1"}}}):              {`"topic":"backend"`},
		endpointStatus{proxy("p:1", "shard-down", 1)}.report():                                   {`"problems":[{"kind":"shard-down"`, `"master":"a:1"`},
		endpointStatus{{Addr: "d:1", Err: refused}}.report():                                     {`"healthy":false`, `"error":"no proxy`, `"notices":[]`},
	} {
		got := written(t, viaJSON(t, r), Options{JSON: true})
		for _, part := range want {
			if !strings.Contains(got, part) {
				t.Errorf("%s is not in %s", part, got)
			}
		}
		for _, n := range r.Notes {
			if n.Topic != "login" && !strings.Contains(written(t, r, Options{}), n.Text) { // the text may abbreviate a refusal
				t.Errorf("the text lacks the note %v", n)
			}
		}
	}
}

func TestJSONWithoutAGroup(t *testing.T) {
	var out bytes.Buffer
	var r report
	err := Run(t.Context(), Options{Dir: t.TempDir(), DirGiven: true, JSON: true}, &out)
	if err == nil || json.Unmarshal(out.Bytes(), &r) != nil || r.Error != err.Error() {
		t.Errorf("got %v and %s", err, &out)
	}
}
