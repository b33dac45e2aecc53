package status

import (
	"fmt"
	"io"
	"strings"
)

// paragraphs holds pairs of a long text, and the reference that replaces its repetitions.
type paragraphs []string

// paragraphLength is the length above which a reference is easier to read than a repetition.
const paragraphLength = 100

// once returns text without the known paragraphs. It records that the line with the given label has the text.
func (p *paragraphs) once(label, text string) string {
	short := strings.NewReplacer(*p...).Replace(text)
	if len(short) > paragraphLength {
		*p = append(*p, text, `see "`+label+`"`)
	}
	return short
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
