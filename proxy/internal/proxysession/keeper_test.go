package proxysession

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/nodeconn"
)

// No sentinel answers, and the kernel repeats a lost SYN only after a second.
func TestSessionOutlastsLostConnectionRequests(t *testing.T) {
	for lost, lasts := range map[int32]bool{0: true, 1: true, 2: true, 100: false} {
		synctest.Test(t, func(t *testing.T) {
			var group topology.Watch
			group.Replace(&topology.Topology{Epoch: 1, Phase: topology.Stable, Master: topology.Node{Addr: "master:1"}, Replicas: make([]topology.Node, 2), WriteAcks: 1})
			var asked atomic.Int32
			confirm := func(context.Context) error {
				if n := asked.Add(1); n > 4 && n <= 4+lost {
					time.Sleep(time.Second)
				}
				return nil
			}
			nodes := &nodeconn.Dialer{Source: new(discovery.Source)}
			k := newKeeper(Options{Group: &group, Nodes: nodes, Confirm: confirm, Log: slog.New(slog.DiscardHandler)}, true)
			first := k.current().ID

			ctx, cancel := context.WithTimeout(t.Context(), busyLimit-time.Millisecond)
			defer cancel()
			go k.renew(ctx)
			go k.confirmMaster(ctx)
			<-ctx.Done()
			if got := k.current().ID == first; got != lasts {
				t.Errorf("with %d lost packets, the session lasts: %v", lost, got)
			}
			time.Sleep(time.Second) // the last queries end
		})
	}
}

func TestSessionOfAProxyThatKnowsNoMaster(t *testing.T) {
	for name, c := range map[string]struct {
		hasSentinels bool
		known        *topology.Topology
		lasts        bool
	}{
		"no sentinel has answered":  {true, nil, false},
		"the group has no master":   {true, &topology.Topology{Phase: topology.Failover}, false},
		"a single machine":          {true, &topology.Topology{Epoch: 1, Master: topology.Node{Addr: "master:1"}}, true},
		"a master of Redis":         {true, &topology.Topology{Master: topology.Node{Addr: "master:1"}}, true},
		"a cluster needs no master": {false, nil, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var group topology.Watch
			if c.known != nil {
				group.Replace(c.known)
			}
			nodes := &nodeconn.Dialer{Source: new(discovery.Source)}
			k := newKeeper(Options{HasSentinels: c.hasSentinels, Group: &group, Nodes: nodes, Log: slog.New(slog.DiscardHandler)}, true)
			first := k.current().ID

			ctx, cancel := context.WithTimeout(t.Context(), busyLimit-time.Millisecond)
			defer cancel()
			k.renew(ctx)
			if got := k.current().ID == first; got != c.lasts {
				t.Errorf("%s: the session lasts: %v", name, got)
			}
		})
	}
}

func TestFirstNewsOfAMasterRenewsTheSessionOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const justInTime = protocol.SessionLimit - time.Millisecond
		var group topology.Watch
		nodes := &nodeconn.Dialer{Source: new(discovery.Source)}
		k := newKeeper(Options{HasSentinels: true, Group: &group, Nodes: nodes, Log: slog.New(slog.DiscardHandler)}, true)
		first := k.current().ID
		go k.renew(t.Context())
		go k.awaitFirstMaster(t.Context())

		time.Sleep(justInTime)
		for epoch, lasts := range []bool{true, false} {
			group.Replace(&topology.Topology{Epoch: uint64(epoch + 1), Master: topology.Node{Addr: "master:1"}, Replicas: make([]topology.Node, 2)})
			time.Sleep(justInTime)
			if got := k.current().ID == first; got != lasts {
				t.Errorf("after news %d, the session lasts: %v", epoch+1, got)
			}
		}
	})
}
