package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"

	"holdfast/proxy/internal/peers"
	"holdfast/proxy/internal/usage"
)

// serveUsage answers a command of package usage that the back end lacks. No node knows these commands, so they need the
// right to run SLOWLOG GET, which also shows other clients' keys, and travel to the other proxies as its arguments.
func serveUsage(c *client, args [][]byte) bool {
	if pass, done := screenLogin(c, nil, args, false); !pass || c.pending > 0 {
		return done
	}
	q, err := usage.Parse(copyArgs(args))
	switch {
	case c.tx.inMulti:
		return c.tx.reject(nil, appendError("ERR Command not allowed inside a transaction"))
	case c.onlySubscriber():
		return c.reply(onlySubscribersCommands(args))
	case err != nil:
		return c.reply(appendError("ERR " + err.Error()))
	case !c.access.permissionKnown:
		master := c.queues.anyMaster()
		c.ask(master, false, func(frame []byte) {
			if c.access.permissionKnown = true; frame == nil {
				c.access.refusal = master.unavailableReply()
			} else if frame[0] == '-' && !bytes.HasPrefix(frame, []byte("-BUSY ")) { // a disabled SLOWLOG must not admit everyone
				c.access.refusal = bytes.Clone(frame)
			}
		}, "SLOWLOG", "GET", "0").client = c
		return false
	}
	if refusal := c.access.takePermission(); refusal != nil {
		return c.reply(refusal)
	}
	return newGathering(c, append(byteArgs([]string{"SLOWLOG", "GET"}), args...)).start(func(g *gathering) []byte {
		return q.Reply(gatherUsage(g, q), g.proto)
	})
}

// usagePart executes a request on all event loops, including those that get their first client later.
func usagePart(eng *Engine, question peers.Question, _ *client) string {
	q, err := usage.Parse(question.Args[2:])
	if err != nil {
		return ""
	}
	var parts []usage.Result
	for _, io := range eng.server.Loops() {
		part := make(chan usage.Result, 1)
		io.Post(func() {
			m := &eng.loopOf(io).meter
			m.advance()
			part <- m.Do(q, time.Now())
			m.advance()
		})
		select {
		case r := <-part:
			parts = append(parts, r)
		case <-eng.server.Done():
			return ""
		}
	}
	text, _ := json.Marshal(usage.Merge(parts))
	return string(text)
}

// gatherUsage adds up the proxies' answers, and names each proxy that is not in the sum.
func gatherUsage(g *gathering, q usage.Request) usage.Result {
	r := g.ask("")
	for i := range r.Missing {
		r.Missing[i] += " (no answer)"
	}
	var parts []usage.Result
	counted := map[string]bool{} // during a reload, a proxy answers twice
	for _, a := range r.Answers {
		if part, valid := q.Decode(a.Text); valid {
			parts, counted[a.ID] = append(parts, part), true
		} else {
			r.Missing = append(r.Missing, cmp.Or(a.Name, "this proxy")+" (missed the start of the measurement)")
		}
	}
	for _, name := range r.Old {
		r.Missing = append(r.Missing, name+" (older than 0.3.0)")
	}
	if r.Err != nil {
		r.Missing = append(r.Missing, "other proxies ("+r.Err.Error()+")")
	} else if g.alone && g.engine.source.GroupID() != "" {
		r.Missing = append(r.Missing, "other proxies (the master is older than 0.3.0)")
	}
	sum := usage.Merge(parts)
	sum.Proxies, sum.Missing = len(counted), append(sum.Missing, r.Missing...)
	return sum
}
