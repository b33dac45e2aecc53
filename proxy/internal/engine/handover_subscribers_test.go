package engine

import (
	"fmt"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// everySubscriber subscribes in each way and protocol, on connections of their own and then on shared ones.
func everySubscriber(t *testing.T, p *Proxy, addr string) (all []*conn) {
	for range 2 {
		for _, kind := range []string{"subscribe", "psubscribe", "ssubscribe"} {
			for _, proto := range []string{"2", "3"} {
				c := connect(t, addr)
				c.do("HELLO", proto)
				if proto == "2" {
					c.want("["+kind+" news 1]", kind, "news")
				} else { // the client skips pushes
					c.Tell(kind, "news")
					c.want("0", "DEL", "k")
				}
				all = append(all, c)
			}
		}
		shareSubscriptions(p)
	}
	return all
}

func TestAnotherBackEndClosesSubscribers(t *testing.T) {
	t.Parallel()
	for _, held := range []bool{false, true} {
		t.Run(fmt.Sprint("held=", held), func(t *testing.T) {
			next, old := startSentinelGroup(t, 1), redistest.Start(t)
			p, addr := startProxy(t, "--master", old.Addr, "--hold-timeout", "5m")
			subscribers, writer := everySubscriber(t, p, addr), connect(t, addr)
			if held {
				connect(t, old.Addr).want("OK", "REPLICAOF", "127.0.0.1", "0")
			}
			writer.post("INCR n")
			testkit.Eventually(t, "the write is held", func() bool { return !held || p.HoldsRequests() })
			replace(t, p, addr, next.flags("--hold-timeout", "5m")...)
			for _, c := range subscribers {
				c.wantEnd()
			}
			writer.expectPrefixes("1")
			writer.want("PONG", "PING")
		})
	}
}

// Subscribers that return at once miss what another proxy still publishes at the old master.
func TestSubscribersAreClosedAgainAfterAFixedMaster(t *testing.T) {
	next := startSentinelGroup(t, 1)
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	p = replace(t, p, addr, next.flags("--hold-timeout", "3s")...)
	for _, c := range everySubscriber(t, p, addr) {
		c.wantEnd()
	}
}
