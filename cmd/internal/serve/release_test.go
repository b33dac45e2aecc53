package serve

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/client"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
	"holdfast/election/topology"
)

// reportingSentinel answers INFO with a leader, and all else with the current topology. If that is nil, it has failed.
// The function returns its address.
func reportingSentinel(t *testing.T, current func() *topology.Topology) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { ln.Close() })
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			requests := client.New(conn, client.Options{}) // it closes conn at an error
			for r, err := requests.Receive(t.Context()); err == nil; r, err = requests.Receive(t.Context()) {
				text := "holdfast_raft_leader:other\r\n"
				if now := current(); now == nil {
					conn.Close()
				} else if r.Elems[0].Text != "INFO" {
					text = string(now.Marshal())
				}
				fmt.Fprintf(conn, "$%d\r\n%s\r\n", len(text), text)
			}
		}
	}()
	return ln.Addr().String()
}

func TestRemovedNodeRunsWhileAFailoverWaitsForIt(t *testing.T) {
	p, _, err := checked(t, t.TempDir(), "", "--peers 127.0.0.1")
	must(t, err)
	program := filepath.Join(t.TempDir(), "node")
	must(t, os.WriteFile(program, []byte("#!/bin/sh\nexec sleep 100\n"), 0o700))
	node := supervise.NewService("node", conf.Node, io.Discard)
	sentinel := reportingSentinel(t, func() *topology.Topology {
		now := &topology.Topology{Group: p.group, GroupID: "id", Epoch: 1, Phase: topology.Stable, Master: topology.Node{Addr: "other:6379"}}
		if node.Current() == nil {
			now.Phase, now.Reason = topology.Failover, "run SENTINEL FAILOVER mymaster FORCE"
			now.Replicas = []topology.Node{{Addr: "removed:6379"}}
		}
		return now
	})
	asked := 0
	besideMaster := reportingSentinel(t, func() *topology.Topology {
		if asked++; asked > 2 { // one question for the topology takes two requests
			return nil
		}
		return &topology.Topology{
			Group: p.group, GroupID: "id", Epoch: 1, Phase: topology.Stable, Master: topology.Node{Addr: "lost:6379"},
			Replicas: []topology.Node{{Addr: "removed:6379", Up: true}}, Sentinels: []string{sentinel},
		}
	})
	m := &machine{plan: p, program: program, log: slog.New(slog.DiscardHandler), services: map[conf.Part]*supervise.Service{conf.Node: node}}
	must(t, m.releaseNode(t.Context(), &removal{host: "removed", group: p.group, sentinel: besideMaster}))
	if node.Current() == nil || node.PID() != 0 {
		t.Error("the node must have run, and have stopped")
	}
}
