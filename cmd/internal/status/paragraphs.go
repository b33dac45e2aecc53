package status

import (
	"fmt"
	"io"
	"strings"
)

// paragraphs replaces the repetitions of long texts.
type paragraphs struct {
	known      []string // texts that may recur within others
	references []string // pairs of a printed text and what replaces it
	closed     bool     // once adds nothing to known
}

// paragraphLength is the length above which a reference is easier to read than a repetition.
const paragraphLength = 100

// once returns text without the printed paragraphs. It records that the line with the given label has the text.
func (p *paragraphs) once(label, text string) string {
	short := strings.NewReplacer(p.references...).Replace(text)
	if len(short) > paragraphLength && !p.closed {
		p.known = append(p.known, text)
	}
	for _, k := range p.known { // a Replacer prefers the first pair
		if strings.Contains(text, k) && strings.HasPrefix(k, " (") {
			p.references = append(p.references, k, `: see "`+label+`"`)
		} else if strings.Contains(text, k) {
			p.references = append(p.references, k, `see "`+label+`"`)
		}
	}
	return short
}

// Terminal is the size of a terminal. It is zero if unknown.
type Terminal struct{ Columns, Rows int }

// scrolls reports whether text and the next prompt need more rows than t has.
func (t *Terminal) scrolls(text string) bool {
	rows := 0
	for line := range strings.SplitSeq(text, "\n") {
		rows += 1 + (len([]rune(line))-1)/max(1, t.Columns)
	}
	return t.Rows > 0 && rows > t.Rows
}

// printWrapped prints text in lines that fit a terminal of 80 columns.
func printWrapped(w io.Writer, text string) {
	for len(text) > 80 {
		at := strings.LastIndexByte(text[:81], ' ')
		if at < 0 {
			break
		}
		fmt.Fprintln(w, text[:at])
		text = text[at+1:]
	}
	fmt.Fprintln(w, text)
}
