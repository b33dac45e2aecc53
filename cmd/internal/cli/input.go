package cli

import (
	"bufio"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// decoded removes a byte-order mark from a stream of commands, and converts the stream to UTF-8 if the mark says UTF-16.
// Other input passes unchanged. decoded blocks until the first byte arrives.
func decoded(in io.Reader) io.Reader {
	r := bufio.NewReader(in)
	if first, err := r.Peek(1); err != nil || first[0] < utf8.RuneSelf {
		return r
	}
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}
