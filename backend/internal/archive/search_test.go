package archive

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestFindKeyReportsWhatItCannotRead(t *testing.T) {
	const line, lost = `2023\S+  \d-\w+@\d+  db 2  DEL "k" `, `2023\S+  \(cannot be restored\)  db \?  DEL "k" `
	for fault, want := range map[string]string{
		"none":    line + `"b"\n` + line + `"c"\n` + line + `"d"\nGap: .*\n` + line + `"e"\n<nil>`,
		"damaged": `Gap: .* is damaged.*\n` + lost + `"c"\n` + line + `"d"\nGap: .*\n` + line + `"e"\n.* is damaged`,
		"a run":   `Gap: .* is damaged.*\n` + lost + `"c"\n` + line + `"d"\nGap: .*\n` + line + `"e"\n.* is damaged`,
		"missing": `Gap: .*\n` + lost + `"c"\n` + line + `"d"\nGap: .*\n` + line + `"e"\n.* is missing`,
	} {
		m := newSimulation(t).newMaster(1)
		del := func(key string) (segment string) {
			m.now++
			m.unit(2, "DEL k "+key)
			defer m.upload()
			return m.term().Segment(m.uploaded, m.end(), m.recorded)
		}
		del("a")
		switch name := del("b"); fault {
		case "a run":
			clear(m.store[name].data)
			clear(m.store[del("b")].data)
		case "damaged":
			clear(m.store[name].data)
		case "missing":
			delete(m.store, name)
		}
		del("c")
		m.snapshot()
		m = m.succeed(m.end(), 2).attach()
		del("d")
		m.skip()
		m.db = -1 // a snapshot makes the master repeat its SELECT
		del("e")

		var out strings.Builder
		err := m.load().FindKey(t.Context(), "k", &out)
		if got := fmt.Sprint(out.String(), err); !regexp.MustCompile(`^` + line + `"a"\n` + want).MatchString(got) {
			t.Errorf("%s:\n%s", fault, got)
		}
	}
}
