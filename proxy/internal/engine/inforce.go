package engine

import (
	"cmp"
	"encoding/json"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/peers"
)

// serveInForce answers HOLDFAST.CONFIG with the name and the settings of each proxy, this one first. A proxy that
// does not answer has a reason instead. The request needs the right to CONFIG GET, and travels as that command.
func serveInForce(c *client, args [][]byte) bool {
	if pass, done := screenLogin(c, nil, args, false); !pass || c.pending > 0 {
		return done
	}
	if c.tx.inMulti || c.onlySubscriber() {
		return c.tx.reject(nil, appendError("ERR Command not allowed in this context"))
	}
	return newGathering(c, byteArgs([]string{"CONFIG", "GET", "timeout"})).start(func(g *gathering) []byte {
		if v, err := g.send(g.engine.tasks.Context(), g.args...); err != nil {
			return appendError(cmp.Or(v.Text, "ERR "+err.Error()))
		}
		var pairs []string
		r := g.ask("")
		for _, a := range r.Answers {
			pairs = append(pairs, a.Name, a.Text)
		}
		for _, name := range r.Missing {
			pairs = append(pairs, name, "it does not answer")
		}
		for _, name := range r.Old {
			pairs = append(pairs, name, "it does not run Holdfast 0.3.0 or later")
		}
		if r.Err != nil {
			pairs = append(pairs, "(others)", r.Err.Error())
		}
		return resp.AppendCommand(nil, pairs...)
	})
}

func inForcePart(eng *Engine, _ peers.Question, _ *client) string {
	text, _ := json.Marshal(eng.settings.Loaded.Explain(eng.settings.Current().Commanded()...)) // no field can fail to marshal
	return string(text)
}
