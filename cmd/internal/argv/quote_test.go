package argv

import (
	"os/exec"
	"testing"

	"holdfast/cmd/internal/printable"
)

func TestQuotedWordIsPrintableAndExact(t *testing.T) {
	for _, word := range []string{"", "plain", "it's $HOME *", "jürgen", "\x1b[2J\r", "\xff\u009b", "two\nlines\n"} {
		quoted := Quote(word)
		out, err := exec.Command("sh", "-c", "printf %s "+quoted).Output()
		if err != nil || string(out) != word || printable.Text(quoted) != quoted {
			t.Errorf("%q is quoted as %q, and read as %q: %v", word, quoted, out, err)
		}
	}
}
