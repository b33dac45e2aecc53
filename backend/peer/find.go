package peer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// headStart is how long the addresses that the operator gave are tried alone. They may lead through a tunnel or a
// balancer that the peer does not know of.
const headStart = time.Second

// errNoSites replaces the reply of a server that does not know HOLDFAST SITE.
const errNoSites = resp.Error("ERR the node does not run Holdfast 0.3.0 or later: upgrade all components of its group")

// Referral begins a replica's reply to HOLDFAST SITE. The address of its master follows.
const Referral = protocol.PhraseReplicaOf

// Ask sends HOLDFAST SITE. Only a group's serving master answers, and other nodes reply with NOTMASTER.
func Ask(ctx context.Context, conn *client.Conn, r protocol.SiteRequest) (report protocol.SiteReport, err error) {
	text, err := json.Marshal(r)
	if err != nil {
		return report, err
	}
	reply, err := conn.Do(ctx, "HOLDFAST", "SITE", string(text))
	if strings.HasPrefix(strings.ToLower(reply.Text), "err unknown") {
		return report, errNoSites
	}
	if err != nil {
		return report, err
	}
	err = json.Unmarshal([]byte(reply.Text), &report)
	return report, err
}

// ConnectMaster connects to a group's serving master, to the server that Redis Sentinel names, or to the one server.
// While no Sentinel answers, it takes the server that they named last.
func ConnectMaster(ctx context.Context, cfg *conf.NodeConfig, p protocol.SitePeer) (conn *client.Conn, addr string, err error) {
	if addr, err = find(ctx, cfg, p); err == nil {
		conn, err = Connect(ctx, cfg, addr)
	}
	return conn, addr, err
}

func find(ctx context.Context, cfg *conf.NodeConfig, p protocol.SitePeer) (string, error) {
	switch {
	case !p.IsServer():
		return findGroup(ctx, cfg, p)
	case p.MasterName == "":
		return p.ServerAddr(), nil
	}
	addr, err := first(ctx, cfg, p.Addrs, nil, func(ctx context.Context, conn *client.Conn, _ string) (string, error) {
		reply, err := conn.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", p.MasterName)
		if words := reply.Strings(); len(words) == 2 {
			return net.JoinHostPort(words[0], words[1]), nil
		}
		return "", cmp.Or(err, fmt.Errorf("it monitors no master named %q", p.MasterName))
	})
	if err != nil && len(p.Nodes) > 0 {
		return p.ServerAddr(), nil
	}
	return addr, err
}

func findGroup(ctx context.Context, cfg *conf.NodeConfig, p protocol.SitePeer) (string, error) {
	reported := slices.DeleteFunc(slices.Clone(p.Nodes), func(addr string) bool { return slices.Contains(p.Addrs, addr) })
	var joined atomic.Value // the address of a master that has joined the group since its last report
	ask := func(ctx context.Context, conn *client.Conn, addr string) (string, error) {
		report, err := Ask(ctx, conn, protocol.SiteRequest{Action: protocol.SiteGet})
		if master, ok := strings.CutPrefix(fmt.Sprint(err), Referral); ok && !slices.Contains(slices.Concat(p.Addrs, reported), master) {
			joined.Store(master)
		}
		if err == nil && report.Group != p.Group {
			err = fmt.Errorf("it belongs to the group %s instead of %s; if it has lost its data, holdfast promote --force keeps this side's; then run holdfast follow at the side that is to be the standby", report.Group, p.Group)
		}
		return addr, err
	}
	addr, err := first(ctx, cfg, p.Addrs, reported, ask)
	if master, ok := joined.Load().(string); ok && err != nil {
		return first(ctx, cfg, []string{master}, nil, ask)
	}
	return addr, err
}

// question asks the server at addr where the master is.
type question func(ctx context.Context, conn *client.Conn, addr string) (master string, err error)

// first asks all addresses in parallel, so that dead machines delay nothing, and returns the first answer. The others
// wait until the preferred ones have failed, or for headStart.
func first(ctx context.Context, cfg *conf.NodeConfig, preferred, others []string, ask question) (string, error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, client.DefaultTimeout)
	defer cancel()
	total := len(preferred) + len(others)
	found, failed := make(chan string, total), make(chan error, total)
	start := func(addrs []string) {
		for _, addr := range addrs {
			asking.Go(func() {
				if master, err := ask.at(ctx, cfg, addr); err != nil {
					failed <- fmt.Errorf("%s: %w", addr, err)
				} else {
					found <- master
				}
			})
		}
	}
	start(preferred)
	startOthers, late := sync.OnceFunc(func() { start(others) }), time.After(headStart)
	var failures searchError
	for len(failures) < total {
		if len(failures) == len(preferred) {
			startOthers()
		}
		select {
		case master := <-found:
			return master, nil
		case why := <-failed:
			failures = append(failures, why)
		case <-late:
			startOthers()
		}
	}
	return "", failures
}

func (ask question) at(ctx context.Context, cfg *conf.NodeConfig, addr string) (string, error) {
	conn, err := Connect(ctx, cfg, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return ask(ctx, conn, addr)
}
