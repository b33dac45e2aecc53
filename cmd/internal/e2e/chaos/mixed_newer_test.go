package chaos

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// newerWrites lists sequences of the commands that came after Redis 7.2, as "request => reply". KEY is a
// new key each time. A write that is lost or repeated changes a reply. The last request of a sequence is a
// read, which must still give the same reply after all faults.
var newerWrites = [][]string{
	{
		"HSETEX KEY FNX PXAT 4000000000000 FIELDS 3 a 1 b 2 c 3 => 1",
		"HEXPIREAT KEY 4100000000 GT FIELDS 1 a => 1",
		"HINCRBYFLOAT KEY a 0.5 => 1.5",
		"HPERSIST KEY FIELDS 1 b => 1",
		"HGETDEL KEY FIELDS 1 c => 3",
		"HEXPIRETIME KEY FIELDS 3 a b c => 4100000000 -1 -2",
	}, {
		"HSET KEY a 1 b 2 c 3 => 3",
		"HEXPIRE KEY 100000 NX FIELDS 1 a => 1",
		"HGETEX KEY PX 1 FIELDS 2 b c => 2 3",
		afterExpiry,
		"HINCRBY KEY b 10 => 10",
		"HMGET KEY a b c => 1 10 nil",
	}, {
		"MSETEX 3 KEY a KEY:2 b KEY:3 c NX EX 100000 => 1",
		"SET KEY 1 IFEQ a => OK",
		"INCREX KEY BYINT 5 UBOUND 100 => 6 5",
		"DELEX KEY:2 IFNE a => 1",
		"BITOP ONE KEY KEY KEY:3 => 1",
		"DELIFEQ KEY:3 c => 1",
		"MGET KEY KEY:2 KEY:3 => U nil nil",
	}, {
		"XGROUP CREATE KEY g 0 MKSTREAM => OK",
		"XADD KEY 1-1 f a => 1-1",
		"XADD KEY 2-1 f b => 2-1",
		"XADD KEY ACKED MAXLEN 1 3-1 f c => 3-1",
		"XREADGROUP GROUP g c STREAMS KEY > => KEY 1-1 f a 2-1 f b 3-1 f c",
		"XACKDEL KEY g ACKED IDS 1 1-1 => 1",
		"XDELEX KEY DELREF IDS 1 3-1 => 1",
		"XPENDING KEY g => 1 2-1 2-1 c 1",
	},
}

// afterExpiry is a step that waits until a time to live of one millisecond has passed.
const afterExpiry = "(wait)"

// newerCommands plays random sequences of newerWrites.
func (m *mixed) newerCommands(i int) {
	// The first expiring field raises the group's feature level, which a fault could prevent.
	harness.Await(m.t, 20*time.Second, "a field may expire", func() error {
		_, err := harness.Do(m.t, time.Minute, m.addrs[0], "HSETEX", m.prefix+":first", "EX", "100000", "FIELDS", "1", "f", "v")
		return err
	})
	var started int
	var reads []string // the last step of each completed sequence
	var completed atomic.Int64
	m.requireSuccess("a sequence of newer commands", &completed)
	m.run(i, func(u *user) {
		started++
		key := fmt.Sprintf("%s:newer%d-%d", m.prefix, i, started)
		var step string
		for _, step = range newerWrites[u.random.IntN(len(newerWrites))] {
			if step = strings.ReplaceAll(step, "KEY", key); !u.expect(step) {
				return
			}
		}
		reads = append(reads, step)
		completed.Add(1)
		time.Sleep(50 * time.Millisecond) // keeps the data small
	})
	m.checks = append(m.checks, func(ask func(...string) resp.Value) {
		for _, step := range reads {
			request, want, _ := strings.Cut(step, " => ")
			if got := replyWords(ask(strings.Fields(request)...)); got != want {
				m.t.Errorf("after the faults, %s: got %q, want %q", request, got, want)
			}
		}
		m.t.Logf("newer commands: %d of %d sequences completed", len(reads), started)
	})
}

// expect plays one step of newerWrites, and reports whether the sequence can continue.
func (u *user) expect(step string) bool {
	if step == afterExpiry {
		time.Sleep(5 * time.Millisecond)
		return true
	}
	request, want, _ := strings.Cut(step, " => ")
	v, err := u.do(strings.Fields(request)...)
	if errors.Is(err, errUnknown) || errors.Is(err, errNotSent) || err != nil && u.m.excused(err) {
		return false
	}
	got := replyWords(v)
	if got != want {
		u.m.t.Errorf("%s: got %q, want %q", request, got, want)
	}
	return got == want
}

// replyWords returns the values in a reply, separated by spaces.
func replyWords(v resp.Value) string {
	switch {
	case v.Null:
		return "nil"
	case v.Kind == ':':
		return strconv.FormatInt(v.Int, 10)
	}
	var words []string
	for _, e := range v.Elems {
		words = append(words, replyWords(e))
	}
	return v.Text + strings.Join(words, " ")
}
