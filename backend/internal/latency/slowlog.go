package latency

import (
	"fmt"
	"time"
)

// Log is the slow log (slowlog.c). The zero value is empty.
type Log struct {
	entries []Entry // the newest last
	nextID  int64
}

// Entry is one slow command.
type Entry struct {
	ID   int64 // counts the entries from 0; Add sets it
	At   int64 // Unix time in seconds
	Took time.Duration
	Args []string // the command's arguments, shortened by Clip
	Addr string   // address of the client, host:port
	Name string   // name of the client (CLIENT SETNAME)
}

// Add appends e and then drops the oldest entries if the log exceeds the given maximum length.
func (l *Log) Add(most int, e Entry) {
	e.ID = l.nextID
	l.nextID++
	l.entries = append(l.entries, e)
	l.Trim(most)
}

// Trim drops the oldest entries until the log is within the given maximum length.
func (l *Log) Trim(most int) {
	if over := len(l.entries) - most; over > 0 {
		clear(l.entries[:over]) // release the entries; their slots stay in the array until append reallocates
		l.entries = l.entries[over:]
	}
}

// Len returns the number of entries.
func (l *Log) Len() int { return len(l.entries) }

// Newest returns the i-th newest entry, 0 ≤ i < Len. It is valid until the log changes.
func (l *Log) Newest(i int) *Entry { return &l.entries[len(l.entries)-1-i] }

// Clear removes all entries. IDs are not reset.
func (l *Log) Clear() { l.entries = nil }

// Limits on the arguments that a slow log entry keeps (slowlog.h).
const (
	maxWords = 32
	maxWord  = 128 // maximum bytes kept of each argument
)

// Clip copies a request of n arguments for the slow log. It truncates long arguments and long argument
// lists, and adds a note of how much is omitted. word(i) returns argument i with secrets redacted.
func Clip(n int, word func(i int) []byte) []string {
	out := make([]string, 0, min(n, maxWords))
	for i := range n {
		if n > maxWords && i == maxWords-1 {
			return append(out, fmt.Sprintf("... (%d more arguments)", n-i))
		}
		if w := word(i); len(w) > maxWord {
			out = append(out, fmt.Sprintf("%s... (%d more bytes)", w[:maxWord], len(w)-maxWord))
		} else {
			out = append(out, string(w))
		}
	}
	return out
}
