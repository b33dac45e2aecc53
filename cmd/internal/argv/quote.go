package argv

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"holdfast/cmd/internal/printable"
)

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Quote quotes a word for a POSIX shell, if necessary. The result is printable: printf makes the bytes that are not.
func Quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	var b strings.Builder
	for len(word) > 0 {
		r, size := utf8.DecodeRuneInString(word)
		switch {
		case r == '\'':
			b.WriteString(`'\''`)
		case printable.Acts(r), r == utf8.RuneError:
			for i := range size {
				fmt.Fprintf(&b, `'"$(printf '\%03o')"'`, word[i])
			}
		default:
			b.WriteString(word[:size])
		}
		word = word[size:]
	}
	return "'" + b.String() + "'"
}
