package engine

import (
	"cmp"
	"encoding/json"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/peers"
)

// mergeInForce answers HOLDFAST.CONFIG with the name and the settings of each proxy, this one first. A proxy that
// does not answer has a reason instead. It answers timingsCommand likewise.
func mergeInForce(g *gathering) []byte {
	var pairs []string
	r := g.ask("", needAll)
	for _, a := range r.Answers {
		pairs = append(pairs, a.Name, a.Text)
	}
	for _, gap := range r.Gaps {
		pairs = append(pairs, cmp.Or(gap.Name, "(others)"), gap.Why)
	}
	return resp.AppendCommand(nil, pairs...)
}

func inForcePart(eng *Engine, question peers.Question, _ *client) string {
	if len(question.Args) > 2 && is([]byte(question.Args[2]), timingsCommand) {
		return eng.Timings().InfoLines()
	}
	text, _ := json.Marshal(eng.settings.Loaded.Explain(eng.settings.Current().Commanded()...)) // no field can fail to marshal
	return string(text)
}
