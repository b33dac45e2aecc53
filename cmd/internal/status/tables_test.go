package status

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/cmd/internal/up"
)

// The row of a component that is down has all columns, so that the table stays aligned.
func TestStatusOfWhatIsDown(t *testing.T) {
	var out bytes.Buffer
	components := []up.Process{{Addr: fmt.Sprintf("127.0.0.1:%d", freeport.Port(t)), PID: 7}}
	p := askGroup(t.Context(), target{group: "mymaster", state: &up.State{Nodes: components, Sentinels: components}})
	r := viaJSON(t, p.report(&up.State{Nodes: components, Sentinels: components}))
	printNodes(&out, r.Nodes)
	printSentinels(&out, r.Sentinels)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	at := func(line, word string) int { return len([]rune(line[:max(0, strings.Index(line, word))])) }
	for head, row := range map[string]string{"LINK": "connection refused", "LEADER": "down: connection refused"} {
		for i, line := range lines {
			if !strings.Contains(line, head) {
				continue
			}
			if next := lines[i+1]; at(next, row) != at(line, head) || len(strings.Fields(next)) < len(strings.Fields(line)) {
				t.Errorf("%q is not aligned with %s:\n%s", row, head, out.String())
			}
		}
	}
	if strings.Count(out.String(), "connection refused") != 2 {
		t.Errorf("it does not say why:\n%s", out.String())
	}
}
