// Package printable keeps text from acting on a terminal. The names of users, keys and commands, and the errors that
// quote them, come from clients and from files, and may have any bytes. Text in any script stays as it is.
package printable

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Acts reports whether a terminal would obey r instead of showing it. Line feeds and tabs only lay text out.
func Acts(r rune) bool {
	return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Text replaces the characters that act, and the bytes that are not UTF-8, by escapes such as \x1b. It keeps the line
// ending CRLF. Encoded JSON keeps its meaning, because those characters that it can have get the form \u009b.
func Text(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1, r < ' ' && Acts(r) && !strings.HasPrefix(text, "\r\n"):
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case r >= ' ' && Acts(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

var layout = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// Name is like Text, but also keeps a name from beginning a line or a column of its own.
func Name(name string) string { return Text(layout.Replace(name)) }

// Writer returns a writer that passes each write through Text. A write must consist of whole characters.
func Writer(w io.Writer) io.Writer { return writer{w} }

type writer struct{ out io.Writer }

func (w writer) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.out, Text(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}
