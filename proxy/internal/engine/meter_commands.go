package engine

import (
	"encoding/json"
	"time"

	"holdfast/proxy/internal/peers"
	"holdfast/proxy/internal/usage"
)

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

// mergeUsage answers a command of package usage with the sum of the proxies' answers, and names those that it lacks.
func mergeUsage(g *gathering) []byte {
	q, err := usage.Parse(g.args[2:])
	if err != nil {
		return appendError("ERR " + err.Error())
	}
	r := g.ask("", needAll)
	var parts []usage.Result
	counted := map[string]bool{} // during a reload, a proxy answers twice
	for _, a := range r.Answers {
		if part, valid := q.Decode(a.Text); valid {
			parts, counted[a.ID] = append(parts, part), true
		} else {
			r.Gaps = append(r.Gaps, peers.Gap{Name: a.Name, Why: "the start of the measurement was missed"})
		}
	}
	sum := usage.Merge(parts)
	sum.Proxies = len(counted)
	for _, gap := range r.Gaps {
		sum.Missing = append(sum.Missing, gap.String())
	}
	if g.alone && g.engine.source.GroupID() != "" {
		sum.Missing = append(sum.Missing, "other proxies: the master is older than 0.3.0")
	}
	return q.Reply(sum, g.proto)
}
