package serve

import (
	"context"
	"fmt"
	"net"
	"time"

	"holdfast/conf"
)

// callWait is the shortest time for which a machine without other peers listens for an existing group.
const callWait = 2 * time.Second

// isAlone reports whether the options name no machine but this one.
func (p plan) isAlone() bool { return len(p.join) == 0 && list(p.peers) == p.self }

// findFormerGroup returns a machine whose group has this one as a member, or nil. A machine that has
// bootstrapped a group alone and then lost its disk does not know the machines that joined it. Their
// sentinels keep connecting to its raft port, however, with heartbeats or requests for votes.
func (p plan) findFormerGroup(ctx context.Context, cfg *conf.SentinelConfig) ([]string, error) {
	ln, err := net.Listen("tcp", cfg.Raft.Listen)
	if err != nil {
		return nil, err
	}
	defer ln.Close()
	ctx, cancel := context.WithTimeout(ctx, max(callWait, 3*cfg.Raft.Timeout))
	defer cancel()
	return awaitCaller(ctx, ln)
}

// awaitCaller returns the host that first connects to ln, or nil if ctx ends before one does.
func awaitCaller(ctx context.Context, ln net.Listener) ([]string, error) {
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	conn, err := ln.Accept()
	if err != nil {
		if ctx.Err() != nil {
			return nil, nil
		}
		return nil, err
	}
	defer conn.Close()
	caller := hostOf(conn.RemoteAddr().String())
	if caller == hostOf(conn.LocalAddr().String()) { // the source address does not identify a machine on the same host
		return nil, fmt.Errorf("the sentinels of an existing group connect to %s, so this machine does not bootstrap another: name one of that group's machines with --join", conn.LocalAddr())
	}
	return []string{caller}, nil
}
