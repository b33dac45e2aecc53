package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"sync"
	"time"

	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
)

// probeTimeout limits a test with new connections.
const probeTimeout = 2 * time.Second

// Probe returns nil if new connections of the proxy's own user reach the master of every shard.
func (m *Monitor) Probe() error {
	now := m.source.Current()
	if now.Layout == nil && (now.Shards == nil || !now.Shards[0].Serves()) {
		return m.Health()
	}
	request := []string{"ROLE"}
	if now.Layout != nil { // the proxy cannot serve a cluster without the right to read its layout
		request = []string{"CLUSTER", "NODES"}
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	masters := slices.Collect(now.Active)
	failures := make([]error, len(masters))
	var probes sync.WaitGroup
	for i, t := range masters {
		probes.Go(func() { failures[i] = m.probeMaster(ctx, t.Master.Addr, request) })
	}
	probes.Wait()
	if i := slices.IndexFunc(failures, nodeconn.RefusesLogin); i >= 0 { // an outage of another master must not hide this
		return failures[i]
	}
	return cmp.Or(failures...)
}

func (m *Monitor) probeMaster(ctx context.Context, addr string, request []string) error {
	link := m.nodes.To(addr, m.nodes.Own)
	defer link.Close()
	switch v, err := link.Do(ctx, request...); {
	case nodeconn.HasCode(err, "BUSY"), request[0] == "ROLE" && nodeconn.HasCode(err, "NOPERM", "ERR unknown command"): // the node answers, and has accepted the login
	case err != nil:
		return fmt.Errorf("master %s: %w", addr, err)
	case len(v.Elems) > 0 && v.Elems[0].Text != "master":
		return &notMasterError{addr, v.Elems}
	}
	return nil
}

type notMasterError struct {
	addr string
	role []resp.Value // the reply to ROLE
}

func (e *notMasterError) Error() string { return e.addr + " is not a master" }

// IsWayBack reports whether err, a result of Probe, shows a server that is connected to the master of a Holdfast
// group as a replica, without being a member. group may be nil.
func IsWayBack(err error, group *topology.Topology) bool {
	e, ok := errors.AsType[*notMasterError](err)
	if !ok || group == nil || len(e.role) < 4 || e.role[3].Text != "connected" {
		return false
	}
	isMember := slices.ContainsFunc(group.Replicas, func(n topology.Node) bool { return n.Addr == e.addr })
	return !isMember && net.JoinHostPort(e.role[1].Text, fmt.Sprint(e.role[2].Int)) == group.Master.Addr
}

// LacksOnlyPassword reports whether err, a result of Probe, shows a master that the proxy can use all the same.
// Except in front of a cluster, a proxy needs no password of its own: each client logs in with its own.
func (m *Monitor) LacksOnlyPassword(err error) bool {
	return nodeconn.HasCode(err, "NOAUTH") && len(m.cfg.Cluster) == 0
}

// Stranded returns an error if the proxy cannot serve again without a restart.
func (m *Monitor) Stranded() error {
	return m.source.Stranded(func() bool {
		err := m.Probe()
		return err == nil || nodeconn.RefusesLogin(err) && m.Health() == nil
	})
}

// RefusedLogins reports for each of the logins whether a master now refuses it. One that cannot be tested in
// time counts as refused. The result is nil if no master is known.
func (m *Monitor) RefusedLogins(logins iter.Seq[nodeconn.Credentials]) map[nodeconn.Credentials]bool {
	now := m.source.Current()
	masters := slices.Collect(now.Active)
	i := slices.IndexFunc(masters, func(t *topology.Topology) bool {
		return now.Layout == nil || t.Serves() && m.source.PollError(t.Master.Addr) == nil
	})
	if i < 0 {
		return nil
	}
	deadline := time.Now().Add(probeTimeout)
	ctx, cancel := context.WithDeadline(m.tasks.Context(), deadline)
	defer cancel()
	refused := map[nodeconn.Credentials]bool{}
	for as := range logins {
		link := m.nodes.To(masters[i].Master.Addr, as)
		err := link.Connect(ctx)
		if err == nil && !as.Login {
			_, err = link.Do(ctx, "ROLE")
		}
		link.Close()
		refused[as] = nodeconn.RefusesLogin(err) || ctx.Err() != nil || time.Now().After(deadline) // a socket may time out before ctx.Err tells
	}
	return refused
}
