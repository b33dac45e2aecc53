package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/peers"
)

// findStep is the first step of CLIENT KILL and UNBLOCK, which changes nothing. The second step of KILL is the JSON list
// of the IDs found. So a question that arrives late, as at a frozen proxy, cannot hit a client that has connected since.
const findStep = "find"

func parseKill(args []string) (command.ClientFilter, error) {
	return command.ParseClientKill(byteArgs(args[2:]), func(string) bool { return true }) // checkPermission has tested the user
}

// killPart closes the matching clients, except the caller, and returns a line for each.
func killPart(eng *Engine, q peers.Question, caller *client) string {
	f, err := parseKill(q.Args)
	if err != nil || q.Step != findStep && json.Unmarshal([]byte(q.Step), &f.IDs) != nil {
		return ""
	}
	return eng.matching(f, caller, func(c *client) string {
		if q.Step != findStep && c != caller {
			if eng.reload.clientsMove.Load() { // the next process may already have a copy of the socket
				_ = syscall.Shutdown(c.conn.Fd(), syscall.SHUT_RDWR) // it fails only if the connection has ended
			}
			c.conn.Close()
		}
		return idLine(c)
	})
}

func idLine(c *client) string { return fmt.Sprintf("id=%d \n", c.id) }

// mergeKill answers CLIENT KILL. It replies with a count only if no matching client can be left.
func mergeKill(g *gathering) []byte {
	f, err := parseKill(g.args)
	if err != nil {
		return appendError(err.Error())
	}
	g.alone = g.alone || f.Local
	ids, gaps, err := findClients(g, f)
	if err != nil {
		return appendError(err.Error())
	}
	var killed int64
	if len(ids) > 0 {
		step, _ := json.Marshal(ids)
		r := g.ask(string(step), func(r peers.Result) bool { return len(clientLines(r)) == len(ids) })
		killed, gaps = int64(len(clientLines(r))), append(gaps, r.Gaps...)
		g.hangsUp = strings.Contains(r.Answers[0].Text, fmt.Sprintf("id=%d ", g.callerID))
	}
	if f.User != nil && f.IDs == nil && !g.alone && !g.masterDown {
		direct, failures := killAtNodes(g)
		killed, gaps = killed+direct, append(gaps, failures...)
	}
	switch why := explainGaps(gaps); {
	case why != "":
		return appendError(fmt.Sprintf("ERR CLIENT KILL closed %d, but more clients may match: %s", killed, why))
	case !f.OldForm:
		return resp.AppendInt(nil, killed)
	case killed == 0:
		return appendError("ERR No such client")
	}
	return ok
}

// findClients runs findStep, and makes sure that an address or an ID means one client. Loopback addresses repeat across
// hosts, and so do the IDs of clients from before an upgrade.
func findClients(g *gathering, f command.ClientFilter) (ids []int64, gaps []peers.Gap, err error) {
	unique := f.IDs != nil && f.IDs[0] >= minClientID
	enough := func(r peers.Result) bool { return unique && clientLines(r) != nil }
	var r peers.Result
	if unique && g.masterDown { // a client of this proxy is found without a master
		r = g.ask(findStep, enough)
	}
	if !enough(r) {
		r = g.askSettled(func() peers.Result { return g.ask(findStep, enough) })
	}
	found := clientLines(r)
	for _, line := range found {
		if first := found[0].from; line.from.ID != first.ID && (f.Addr != nil || f.IDs != nil) {
			return nil, nil, fmt.Errorf("ERR clients match at both proxy %s and proxy %s, so nothing was done. Connect to one of them, and use CLIENT KILL LOCAL or CLIENT UNBLOCK", first.Name, line.from.Name)
		}
		ids = append(ids, line.id)
	}
	return ids, r.Gaps, nil
}

// explainGaps says who has not acted and what to do, or returns "". Proxies of 0.2.0 cause no error, because commands
// that have worked must keep working during an upgrade.
func explainGaps(gaps []peers.Gap) string {
	var reasons []string
	for _, gap := range gaps {
		if gap.Why != peers.Old && !slices.Contains(reasons, gap.String()) {
			reasons = append(reasons, gap.String())
		}
	}
	if reasons == nil {
		return ""
	}
	return strings.Join(reasons, "; ") + ". Check holdfast status, and repeat the command. If a machine is lost for good, remove it, or send SENTINEL RESET * to a sentinel"
}

// killAtNodes closes the matching clients that bypass the proxies. A node that is known to be down is no failure.
func killAtNodes(g *gathering) (killed int64, failures []peers.Gap) {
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
			failures = append(failures, peers.Gap{Why: "node " + n.Addr + ": " + err.Error()})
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
