package engine

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/peers"
)

// minClientID is far above the IDs of 0.2.0, which counts from 1.
const minClientID = 1 << 40

// firstClientID returns where a proxy begins to count. Two proxies with a million connections each overlap with a
// probability below 3e-8, and neither a missing nor a new master affects that. IDs have at most 14 digits, because Lua's
// tostring and cjson round longer numbers.
func firstClientID() int64 {
	id := minClientID + rand.Int64N(1<<46)
	return id - id%840 // remainders choose links and replicas, which should not vary from start to start
}

// matching calls line for each client that f selects, on that client's loop, and joins the results.
func (eng *Engine) matching(f command.ClientFilter, caller *client, line func(*client) string) string {
	var mu sync.Mutex
	var all []string
	ids := slices.Sorted(slices.Values(f.IDs)) // KILL may name thousands, which f would search one by one
	f.IDs = nil
	eng.sumLoops(func(l *loop) int {
		var lines strings.Builder
		now := eng.clock.now()
		for id, c := range l.clients.All {
			if _, named := slices.BinarySearch(ids, id); ids != nil && !named || c.conn.Closed() {
				continue
			}
			about := command.Client{Age: int64(now-c.connectedAt) / 1000, User: c.queues.key.cred.UserName(), Type: c.kindName(), IsCaller: c == caller}
			if f.Addr != nil || f.LocalAddr != nil {
				about.Addr, about.LocalAddr = fmt.Sprint(c.conn.RemoteAddr()), fmt.Sprint(c.conn.LocalAddr())
			}
			if f.Matches(about) {
				lines.WriteString(line(c))
			}
		}
		mu.Lock()
		defer mu.Unlock()
		all = append(all, lines.String())
		return 0
	})
	mu.Lock()
	defer mu.Unlock()
	return strings.Join(all, "")
}

func listPart(eng *Engine, q peers.Question, caller *client) string {
	f, err := command.ParseClientList(byteArgs(q.Args[2:]))
	if err != nil {
		return ""
	}
	return eng.matching(f, caller, func(c *client) string {
		if c == caller {
			return c.listLine(len(resp.AppendCommand(nil, q.Args...)))
		}
		return c.listLine(0)
	})
}

// mergeList answers CLIENT LIST with the clients of the proxies that answer in time.
func mergeList(g *gathering) []byte {
	f, err := command.ParseClientList(byteArgs(g.args[2:]))
	if err != nil {
		return appendError(err.Error())
	}
	g.alone = g.alone || f.Local
	return g.engine.lists.Do(fmt.Sprint(g.proto, g.alone, f), func() []byte {
		r := g.askSettled(func() peers.Result { return g.askEnlisted("", needAll) })
		if slices.ContainsFunc(r.Gaps, func(gap peers.Gap) bool { return gap.Why == peers.TooLarge }) {
			return appendError("ERR the list of the group's clients is too large for this proxy's memory limit. Use TYPE, ID or CLIENT LIST LOCAL")
		}
		var text strings.Builder
		for _, line := range clientLines(r) {
			text.WriteString(line.text)
		}
		return resp.AppendVerbatim(nil, g.proto, "txt", text.String())
	})
}

// clientLine is a line of a proxy's answer that begins with a client's ID.
type clientLine struct {
	id   int64
	text string
	from *peers.Answer
}

// clientLines returns the lines of all answers by rising ID. A client that both processes of a reload report has one.
func clientLines(r peers.Result) (lines []clientLine) {
	for i, a := range r.Answers {
		for text := range strings.Lines(a.Text) {
			field, _, _ := strings.Cut(text, " ")
			if id, err := strconv.ParseInt(strings.TrimPrefix(field, "id="), 10, 64); err == nil {
				lines = append(lines, clientLine{id, text, &r.Answers[i]})
			}
		}
	}
	order := func(a, b clientLine) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.from.ID, b.from.ID)) }
	slices.SortFunc(lines, order)
	return slices.CompactFunc(lines, func(a, b clientLine) bool { return order(a, b) == 0 })
}
