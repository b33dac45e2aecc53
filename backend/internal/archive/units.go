package archive

import (
	"bytes"
	"fmt"
	"strconv"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/repl"
)

// step is one command of the stream. Its slices point into the segment.
type step struct {
	name, arg []byte // arg is the first argument, if there is one
	raw       []byte
	unit      uint64 // the offset at which its unit begins
}

func (s step) is(name string) bool {
	return len(s.name) == len(name) && bytes.EqualFold(s.name, []byte(name))
}

// second returns the time in an hf:backup record.
func (s step) second() (int64, bool) {
	if !s.is("ping") {
		return 0, false
	}
	r, ok := repl.ParseBackupRecord(s.arg)
	return r.Time, ok
}

// writes reports whether s may change the data or the setup.
func (s step) writes() bool {
	return !s.is("select") && !s.is("multi") && !s.is("exec") && aof.Command{Args: [][]byte{s.name, s.arg}}.Writes()
}

// selected returns the database of a SELECT.
func (s step) selected() (int, bool) {
	if !s.is("select") {
		return 0, false
	}
	db, err := strconv.Atoi(string(s.arg))
	return db, err == nil
}

// walk calls visit for each command of a piece. It skips the spaces of fillers.
func (f fetched) walk(visit func(step)) error {
	if f.err != nil {
		return f.err
	}
	unit, multi, marked := f.from, false, false
	for at := 0; at < len(f.stream); {
		if c := f.stream[at]; c == ' ' || c == '\n' {
			at++
			continue
		}
		s, ok := parseStep(f.stream[at:])
		if !ok {
			return &damage{f.object, fmt.Errorf("no valid command at offset %d", f.from+uint64(at))}
		}
		at += len(s.raw)
		s.unit = unit
		multi = s.is("multi") || multi && !s.is("exec")
		marked = s.is("ping") && repl.IsMark(s.arg) || marked && s.is("select")
		if visit(s); !multi && !marked {
			unit = f.from + uint64(at)
		}
	}
	if multi {
		return &damage{f.object, fmt.Errorf("the transaction at offset %d has no end", unit)}
	}
	return nil
}

func parseStep(b []byte) (s step, ok bool) {
	count, at := parseLength(b, 0, '*')
	for i := range count {
		size, from := parseLength(b, at, '$')
		if at = from + size + len("\r\n"); size < 0 || at > len(b) || b[at-1] != '\n' {
			return s, false
		}
		switch i {
		case 0:
			s.name = b[from : from+size]
		case 1:
			s.arg = b[from : from+size]
		}
	}
	s.raw = b[:at]
	return s, count > 0
}

// parseLength reads the header of an array or a bulk string at b[at]. n is -1 if there is none.
func parseLength(b []byte, at int, kind byte) (n, next int) {
	if at >= len(b) || b[at] != kind {
		return -1, at
	}
	for next = at + 1; next < len(b) && '0' <= b[next] && b[next] <= '9' && n <= len(b); next++ {
		n = n*10 + int(b[next]-'0')
	}
	if next == at+1 || next+1 >= len(b) || b[next] != '\r' || b[next+1] != '\n' {
		return -1, at
	}
	return n, next + len("\r\n")
}
