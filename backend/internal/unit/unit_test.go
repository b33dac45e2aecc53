package unit

import (
	"testing"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/replycache"
)

// writer returns a Writer of a master, and a function that returns what has come into the stream
// since its last call.
func writer(t *testing.T) (u *Writer, written func() string) {
	t.Helper()
	stream := repl.NewStream(1 << 20)
	stream.Activate()
	u = &Writer{Leads: true}
	u.Init(stream, new(replycache.Cache))
	r := stream.Backlog().Reader(stream.Offset(), nil)
	t.Cleanup(r.Close)
	return u, func() string {
		u.Publish()
		p := r.Next()
		r.Advance(len(p))
		return string(p)
	}
}

func words(all ...string) (args [][]byte) {
	for _, w := range all {
		args = append(args, []byte(w))
	}
	return args
}

const (
	selectDB = "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"
	multi    = "*1\r\n$5\r\nMULTI\r\n"
	exec     = "*1\r\n$4\r\nEXEC\r\n"
	del      = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
)

// TestUnits checks that the changes of nested units reach the stream as one unit, between MULTI and
// EXEC if there are several.
func TestUnits(t *testing.T) {
	u, written := writer(t)
	u.Begin()
	u.Add(0, words("DEL", "k"))
	if end := u.End(); end != u.stream.Offset() || end == 0 {
		t.Errorf("the unit ends at %d, the stream at %d", end, u.stream.Offset())
	}
	if got := written(); got != selectDB+del {
		t.Errorf("one command: %q", got)
	}

	u.Begin()
	u.AddAlone(0, words("DEL", "k"))
	u.Begin()
	u.Add(0, words("DEL", "k"))
	if end := u.End(); end != 0 {
		t.Errorf("an inner unit ends at %d, want 0", end)
	}
	u.End()
	if got := written(); got != multi+del+del+exec {
		t.Errorf("nested units: %q", got)
	}

	u.Begin()
	if end := u.End(); end != 0 || u.Publish() {
		t.Errorf("an empty unit ends at %d, and is published", end)
	}
}

// TestCut checks that Cut ends the outermost unit in the stream and begins another one.
func TestCut(t *testing.T) {
	u, written := writer(t)
	u.Begin()
	u.Add(0, words("DEL", "k"))
	u.Cut()
	u.Add(0, words("DEL", "k"))
	u.End()
	if got := written(); got != selectDB+del+del {
		t.Errorf("%q", got)
	}
}

// TestReplica checks that a replica adds nothing to the stream, since the stream comes from its master.
func TestReplica(t *testing.T) {
	u, written := writer(t)
	u.Leads = false
	u.AddAlone(0, words("DEL", "k"))
	if got := written(); got != "" {
		t.Errorf("%q", got)
	}
}
