// Package tomlspan locates the keys and tables in the text of a TOML document, which the TOML library does not do.
// Package conf uses the locations for line numbers in errors, and to edit a file without losing its comments.
package tomlspan

import (
	"fmt"
	"strings"
)

// Outline holds the locations of the keys and tables of a TOML document.
type Outline struct {
	Keys   []Span
	Tables []Span // the table headers; the first entry stands for the root table, which has no header
}

// Span locates one key or table by its path ("raft.id", "monitor[0].quorum"), 1-based line and byte offsets.
type Span struct {
	Path       string
	Line       int
	Start, End int // offsets of the complete lines, without the last newline
	Value      int // where the value starts; 0 for tables
	ValueEnd   int // where the value ends, before any trailing spaces and comment
}

// Line returns the line of path or of its nearest ancestor, or 0 if there is none.
func (o Outline) Line(path string) int {
	for ; path != ""; path = Parent(path) {
		for _, s := range append(o.Keys, o.Tables...) {
			if s.Path == path {
				return s.Line
			}
		}
	}
	return 0
}

// TableEnd returns the offset at which the last key of table i ends, or its header if it has no keys.
func (o Outline) TableEnd(i int) int {
	end, next := o.Tables[i].End, o.NextTable(i, 1<<62)
	for _, s := range o.Keys {
		if s.Start >= o.Tables[i].Start && s.Start < next {
			end = max(end, s.End)
		}
	}
	return end
}

// NextTable returns the offset at which the table after table i starts. If table i is the last one, it
// returns its second argument.
func (o Outline) NextTable(i, otherwise int) int {
	if i+1 < len(o.Tables) {
		return o.Tables[i+1].Start
	}
	return otherwise
}

// Parent returns path without its last element, or "" for a top-level path.
func Parent(path string) string { return path[:max(strings.LastIndexByte(path, '.'), 0)] }

// Scan returns the outline of a document. For invalid TOML the result may be wrong, but Scan never fails.
func Scan(src string) Outline {
	o := Outline{Tables: []Span{{}}}
	counts := map[string]int{}
	prefix, line := "", 1
	for at := 0; at < len(src); {
		end := at + endOfLine(src[at:])
		text := strings.TrimLeft(src[at:end], " \t")
		start := end - len(text)
		switch {
		case text == "" || text[0] == '#' || text[0] == '\r':
		case text[0] == '[':
			prefix = headerPath(text, counts)
			o.Tables = append(o.Tables, Span{Path: prefix, Line: line, Start: at, End: end})
		default:
			key, width := scanKey(text)
			s := Span{Path: Join(prefix, key), Line: line, Start: at, Value: start + width}
			s.ValueEnd = s.Value + valueLength(src[s.Value:])
			s.End = s.ValueEnd + endOfLine(src[s.ValueEnd:])
			o.Keys = append(o.Keys, s)
			end = s.End
		}
		line += strings.Count(src[at:end], "\n") + 1
		at = end + 1
	}
	return o
}

func endOfLine(text string) int {
	if i := strings.IndexByte(text, '\n'); i >= 0 {
		return i
	}
	return len(text)
}

// Join appends a key to the path of its table, which is "" for the root.
func Join(prefix, key string) string {
	if prefix == "" {
		return key
	}
	return prefix + "." + key
}

// headerPath returns the path of a [table] or [[table]] header. The path of a [[table]] ends with its
// array index, as in "monitor[0]"; the counts map holds the number of headers seen so far for each
// array.
func headerPath(text string, counts map[string]int) string {
	array := strings.HasPrefix(text, "[[")
	path, _ := scanKey(strings.TrimLeft(text, "["))
	if array {
		counts[path]++
		return fmt.Sprintf("%s[%d]", path, counts[path]-1)
	}
	return path
}

// scanKey reads a bare, quoted or dotted key up to = or ]. width includes that delimiter and the spaces after it.
func scanKey(text string) (path string, width int) {
	var out strings.Builder
	i := 0
	for i < len(text) && text[i] != '=' && text[i] != ']' {
		switch c := text[i]; c {
		case ' ', '\t':
		case '"', '\'':
			n := stringLength(text[i:])
			out.WriteString(strings.Trim(text[i:i+n], string(c)))
			i += n - 1
		default:
			out.WriteByte(c)
		}
		i++
	}
	i = min(i+1, len(text))
	for i < len(text) && (text[i] == ' ' || text[i] == '\t') {
		i++
	}
	return out.String(), i
}

// valueLength returns the length of the value at the start of text, which extends to the end of its line or
// its closing bracket.
func valueLength(text string) int {
	depth, last := 0, 0
	for i := 0; i < len(text); {
		switch c := text[i]; c {
		case '"', '\'':
			i += stringLength(text[i:])
			last = i
			continue
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		case '#':
			i += endOfLine(text[i:])
			continue
		case '\n':
			if depth <= 0 {
				return last
			}
		}
		if !strings.ContainsRune(" \t\r\n", rune(text[i])) {
			last = i + 1
		}
		i++
	}
	return last
}

// stringLength returns the length, including quotes, of the string at the start of text, in any of TOML's four forms.
func stringLength(text string) int {
	quote := text[:1]
	if long := strings.Repeat(quote, 3); strings.HasPrefix(text, long) {
		quote = long
	}
	for i := len(quote); i < len(text); i++ {
		switch {
		case text[i] == '\\' && quote[0] == '"':
			i++
		case strings.HasPrefix(text[i:], quote):
			i += len(quote)
			for len(quote) == 3 && i < len(text) && text[i] == quote[0] {
				i++ // up to two quotes may directly precede the closing three
			}
			return i
		}
	}
	return len(text)
}
