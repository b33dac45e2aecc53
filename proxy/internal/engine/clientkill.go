package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/peers"
)

// findStep is the step of CLIENT KILL that closes nobody. The other step lists the IDs to which it is limited, if any.
const findStep = "find"

func parseKill(args []string) (command.ClientFilter, error) {
	return command.ParseClientKill(byteArgs(args[2:]), func(string) bool { return true }) // checkPermission has tested the user
}

// killPart closes the matching clients, except the caller, and returns a line for each.
func killPart(eng *Engine, q peers.Question, caller *client) string {
	f, err := parseKill(q.Args)
	if err != nil {
		return ""
	}
	found := strings.Fields(q.Step)
	return eng.matching(f, caller, func(c *client) string {
		id := strconv.FormatInt(c.id, 10)
		switch {
		case q.Step == findStep:
		case len(found) > 0 && !slices.Contains(found, id):
			return ""
		case c != caller:
			if eng.reload.clientsMove.Load() { // the next process may already have a copy of the socket
				_ = syscall.Shutdown(c.conn.Fd(), syscall.SHUT_RDWR) // it fails only if the connection has ended
			}
			c.conn.Close()
		}
		return "id=" + id + " \n"
	})
}

// mergeKill answers CLIENT KILL. It replies with a count only if every proxy has answered.
func mergeKill(g *gathering) []byte {
	f, err := parseKill(g.args)
	if err != nil {
		return appendError(err.Error())
	}
	g.alone = g.alone || f.Local
	r, err := killAtProxies(g, f)
	if err != nil {
		return appendError(err.Error())
	}
	g.hangsUp = strings.Contains(r.Answers[0].Text, fmt.Sprintf("id=%d ", g.callerID))
	killed, gaps := int64(len(clientLines(r))), gapsIn(r)
	if f.User != nil && f.IDs == nil && !g.alone && !g.masterDown {
		direct, failures := killAtNodes(g)
		killed, gaps = killed+direct, append(gaps, failures...)
	}
	switch {
	case len(gaps) > 0:
		return appendError(fmt.Sprintf("ERR CLIENT KILL closed %d, but more clients may match: %s. Check holdfast status, and repeat the command",
			killed, strings.Join(gaps, "; ")))
	case !f.OldForm:
		return resp.AppendInt(nil, killed)
	case killed == 0:
		return appendError("ERR No such client")
	}
	return ok
}

// killAtProxies first makes sure that an address or an ID means one client. Loopback addresses repeat across hosts, and
// so do the IDs of clients from before an upgrade.
func killAtProxies(g *gathering, f command.ClientFilter) (peers.Result, error) {
	if g.alone || f.Addr == nil && f.IDs == nil {
		return g.ask(""), nil
	}
	search := g.ask(findStep)
	found := clientLines(search)
	if len(found) == 0 {
		return search, nil
	}
	var ids []string
	for _, line := range found {
		if first := found[0].from; line.from.ID != first.ID {
			return search, fmt.Errorf("ERR clients match at both proxy %s and proxy %s, so none was closed. Use ID, or CLIENT KILL LOCAL at one proxy", first.Name, line.from.Name)
		}
		ids = append(ids, strconv.FormatInt(line.id, 10))
	}
	return g.ask(strings.Join(ids, " ")), nil
}

// gapsIn says why r may not cover every client.
func gapsIn(r peers.Result) (gaps []string) {
	if r.Err != nil {
		gaps = append(gaps, r.Err.Error())
	}
	if len(r.Missing) > 0 {
		gaps = append(gaps, "no answer from proxy "+strings.Join(r.Missing, ", "))
	}
	return gaps
}

// killAtNodes closes the matching clients that bypass the proxies. A node that is known to be down is no failure.
func killAtNodes(g *gathering) (killed int64, failures []string) {
	ctx, cancel := context.WithTimeout(g.engine.tasks.Context(), gatherWait)
	defer cancel()
	request := append([]string{"CLIENT", "KILL", "LOCAL"}, g.args[2:]...)
	var mu sync.Mutex
	var asking sync.WaitGroup
	kill := func(n topology.Node, send peers.Sender) {
		v, err := send(ctx, request...)
		mu.Lock()
		defer mu.Unlock()
		killed += v.Int
		hasNone := errors.Is(err, syscall.ECONNREFUSED) || strings.HasPrefix(v.Text, "ERR No such user")
		if err != nil && n.Up && !hasNone && v.Text != "ERR syntax error" { // 0.2.0 does not know LOCAL
			failures = append(failures, "node "+n.Addr+": "+err.Error())
		}
	}
	for _, n := range g.group.Replicas {
		asking.Go(func() { kill(n, g.senderTo(n.Addr)) })
	}
	kill(g.group.Master, g.send)
	asking.Wait()
	return killed, failures
}

// senderTo reaches a replica as the caller. If the caller's password has changed since its login, it tries the proxy's
// own user: the master has allowed the request.
func (g *gathering) senderTo(addr string) peers.Sender {
	return func(ctx context.Context, args ...string) (resp.Value, error) {
		conn := g.engine.nodes.To(addr, g.key.cred)
		defer conn.Close()
		v, err := conn.Do(ctx, args...)
		if nodeconn.RefusesLogin(err) {
			own := g.engine.nodes.To(addr, g.engine.own)
			defer own.Close()
			if v, err = own.Do(ctx, args...); err != nil {
				err = errors.New("your login is no longer valid, so log in again")
			}
		}
		return v, err
	}
}
