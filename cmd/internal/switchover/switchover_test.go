package switchover

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

func TestNames(t *testing.T) {
	top := &topology.Topology{Sentinels: []string{"10.0.0.9:26379"}}
	for _, addr := range strings.Fields("10.0.0.1:6379 10.0.0.11:6379 [fd00::1]:6379 db-1.db.shop.svc:6379 db-10.db.shop.svc:6379 127.0.0.1:7001 127.0.0.1:7002") {
		top.Replicas = append(top.Replicas, topology.Node{Addr: addr})
	}
	for name, want := range map[string]string{
		"10.0.0.1": "10.0.0.1:6379", "10.0.0.1:6379": "10.0.0.1:6379", "FD00:0::1": "[fd00::1]:6379", "[fd00::1]": "[fd00::1]:6379",
		"db-1": "db-1.db.shop.svc:6379", "DB-1.db": "db-1.db.shop.svc:6379", "localhost:7002": "127.0.0.1:7002",
		"127.0.0.1": "127.0.0.1 has several", "10.0.0.9": "10.0.0.9 is a witness", "10.0.0": "10.0.0 is not", "db": "db is not", "10.0.0.1:1": "10.0.0.1:1 is not",
	} {
		got, err := nodeOf(top, name)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestOnlyTheWantedOutcomeSucceeds(t *testing.T) {
	quick := &view.Failover{Ended: time.Time{}.Add(12 * time.Millisecond)}
	for want, o := range map[string]outcome{
		"b is the master instead of a; writes paused for 12 ms\n<nil>": {"a", "b", "b", errors.New("EOF"), quick},
		"c is the master instead of a\n<nil>":                          {"a", "", "c", nil, nil},
		"a is still the master\nthe replica has not":                   {"a", "", "a", nil, nil},
		"a is still the master\nb has not":                             {"a", "b", "a", nil, nil},
		"c is the master instead of a\nb is not":                       {"a", "b", "c", nil, nil},
		"b has not taken over: INPROG":                                 {"a", "b", "c", errors.New("INPROG"), nil},
		"may be lost: why":                                             {"a", "b", "b", nil, &view.Failover{Loss: "why"}},
	} {
		var out strings.Builder
		if fmt.Fprint(&out, o.report(&out)); !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	}
}
