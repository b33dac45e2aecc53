package protocol

import (
	"fmt"
	"strconv"
	"time"

	"holdfast/backend/resp"
)

// fieldWriter appends a reply that is a flat array of names and values. It inserts the array header last, so
// callers need not count the fields.
type fieldWriter struct {
	out    []byte
	start  int
	fields int
}

func writeFields(b []byte) fieldWriter { return fieldWriter{out: b, start: len(b)} }

func (w *fieldWriter) name(name string) {
	w.fields++
	w.out = resp.AppendBulkString(w.out, name)
}

func (w *fieldWriter) text(name, value string) {
	w.name(name)
	w.out = resp.AppendBulkString(w.out, value)
}

func (w *fieldWriter) number(name string, value int64) {
	w.name(name)
	w.out = resp.AppendInt(w.out, value)
}

func (w *fieldWriter) flag(name string, value bool) {
	if value {
		w.number(name, 1)
	} else {
		w.number(name, 0)
	}
}

func (w *fieldWriter) milliseconds(name string, d time.Duration) { w.number(name, d.Milliseconds()) }

// finish returns the buffer with the whole array.
func (w *fieldWriter) finish() []byte {
	var space [24]byte
	head := resp.AppendArray(space[:0], 2*w.fields)
	w.out = append(w.out, head...)
	copy(w.out[w.start+len(head):], w.out[w.start:])
	copy(w.out[w.start:], head)
	return w.out
}

// fieldReader reads a reply written by fieldWriter and records the first error.
type fieldReader struct {
	request string // name of the request, for error messages
	fields  map[string]resp.Value
	err     error
}

func readFields(request string, v resp.Value) *fieldReader {
	r := &fieldReader{request: request, fields: v.Pairs()}
	if len(r.fields) == 0 {
		r.err = fmt.Errorf("the reply to HOLDFAST %s has no fields", request)
	}
	return r
}

func (r *fieldReader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("the reply to HOLDFAST %s "+format, append([]any{r.request}, args...)...)
	}
}

func (r *fieldReader) has(name string) bool {
	_, has := r.fields[name]
	return has
}

// optional reads a string field that older nodes omit.
func (r *fieldReader) optional(name string) string { return textOf(r.fields[name]) }

func (r *fieldReader) text(name string) string {
	if !r.has(name) {
		r.fail("lacks %s", name)
	}
	return r.optional(name)
}

func (r *fieldReader) number(name string) int64 {
	text := r.text(name)
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		r.fail("has a %s that is not a number: %q", name, text)
	}
	return n
}

// epoch reads a number that cannot be negative.
func (r *fieldReader) epoch(name string) uint64 {
	n := r.number(name)
	if n < 0 {
		r.fail("has a negative %s: %d", name, n)
	}
	return uint64(max(0, n))
}

// flag reads a boolean field. 1 and yes mean true.
func (r *fieldReader) flag(name string) bool {
	text := r.text(name)
	return text == "1" || text == "yes"
}

func (r *fieldReader) milliseconds(name string) time.Duration {
	return time.Duration(r.number(name)) * time.Millisecond
}

func textOf(v resp.Value) string {
	if v.Kind == ':' {
		return strconv.FormatInt(v.Int, 10)
	}
	return v.Text
}
