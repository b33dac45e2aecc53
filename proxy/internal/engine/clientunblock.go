package engine

import (
	"cmp"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/peers"
)

// mergeUnblock answers CLIENT UNBLOCK. It asks the other proxies only about a client that this one does not have.
func mergeUnblock(g *gathering) []byte {
	args := byteArgs(g.args)
	id, isID := integer(args[2])
	switch {
	case len(args) > 4:
		return appendError("ERR unknown subcommand or wrong number of arguments for '" + g.args[1] + "'. Try CLIENT HELP.")
	case len(args) == 4 && !is(args[3], "timeout") && !is(args[3], "error"):
		return appendError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	case !isID:
		return appendError("ERR value is not an integer or out of range")
	}
	outcome := unblockAs(g.engine, g.args, g)
	if outcome == "" && !g.alone {
		found, gaps, err := findClients(g, command.ClientFilter{IDs: []int64{id}})
		if err != nil {
			return appendError(err.Error())
		}
		if found != nil {
			r := g.ask("", func(r peers.Result) bool { return anyText(r) != "" })
			outcome, gaps = anyText(r), r.Gaps
		}
		outcome = cmp.Or(outcome, explainGaps(gaps))
	}
	if outcome == stillMoving && g.mayWait() {
		time.Sleep(firstRetry)
		return mergeUnblock(g)
	}
	switch outcome {
	case "", "0":
		return resp.AppendInt(nil, 0)
	case "1":
		return resp.AppendInt(nil, 1)
	}
	return appendError("ERR the client may still be blocked: " + outcome)
}

// anyText returns an answer that is not empty, if there is one.
func anyText(r peers.Result) string {
	return slices.MaxFunc(r.Answers, func(a, b peers.Answer) int { return cmp.Compare(a.Text, b.Text) }).Text
}

func unblockPart(eng *Engine, q peers.Question, _ *client) string {
	if id, _ := integer([]byte(q.Args[2])); q.Step == findStep {
		return eng.matching(command.ClientFilter{IDs: []int64{id}}, nil, idLine)
	}
	return unblockAs(eng, q.Args, nil)
}

// unblockAs has the node end a client's wait, on a link of the asker or, if that is nil, of the proxy. It returns the
// node's count or error, stillMoving, or "" if this process does not have the client.
func unblockAs(eng *Engine, args []string, asker *gathering) string {
	id, _ := integer([]byte(args[2]))
	var l *loop
	var shard int
	var round *waitRound
	var moving bool
	var conn *queueConn // the node knows the client by its dedicated connection
	isBlocking := func(e *entry) bool { return e.kind == kindBlocking }
	found := eng.sumLoops(func(at *loop) int {
		c := at.clients.Get(id)
		if c == nil {
			return 0
		}
		if nq := c.current; nq != nil && nq.dedicated && nq.fifo.find(isBlocking) >= 0 && (!nq.ready() || nq.fifo.inFlight() == 0) {
			moving = true
		} else if nq != nil && nq.dedicated && nq.conn != nil && nq.conn.clientID != 0 { // 0 until the node has given one
			l, shard, round, conn = at, nq.shard.index, c.wait.round, nq.conn
		}
		return 1
	})
	if found == 0 {
		return ""
	} else if moving {
		return stillMoving
	} else if l == nil {
		return "0"
	}
	key := sessionKey{Selection: defaults, cred: eng.own}
	if asker != nil && shard < asker.shards {
		l, key = asker.caller.loop, asker.key
	}
	via := func() *nodeQueue { return l.shards[shard].poolFor(key).master }
	hasLeft := func(at *loop) (n int) {
		if at == conn.shard.loop && conn.nodeQueue == nil {
			n = 1
		}
		return n
	}
	v, err := l.request(eng.tasks.Context(), via, append([]string{"CLIENT", "UNBLOCK", itoa(int(conn.clientID))}, args[3:]...)...)
	if err != nil {
		return err.Error()
	}
	if v.Int == 0 && eng.sumLoops(hasLeft) > 0 {
		return stillMoving
	}
	if v.Int == 1 && round != nil {
		round.unblocked.Store(true)
	}
	return itoa(int(v.Int))
}
