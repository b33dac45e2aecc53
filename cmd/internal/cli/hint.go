package cli

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"
)

// hinter shows the remaining arguments of a command after the input line.
//
// When a character is typed at the end of the line, readline paints only that character and then calls
// listen. listen requests a repaint of the whole line, which adds the hint.
type hinter struct {
	help  *help
	width int // prompt width in columns
	whole bool
	typed bool // the input line is not empty
}

// listen implements readline.Listener.
func (h *hinter) listen(line []rune, pos int, key rune) ([]rune, int, bool) {
	h.whole, h.typed = key != 0, len(line) > 0
	return line, pos, h.whole
}

// paint implements readline.Painter. It erases the previous hint.
func (h *hinter) paint(line []rune, pos int) []rune {
	out := append([]rune(nil), line...)
	if pos < len(line) {
		return out
	}
	out = append(out, []rune("\x1b[0K")...)
	if !h.whole {
		return out
	}
	h.whole = false
	hint := h.hint(string(line))
	room, _, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		return out
	}
	runes := []rune(hint)
	runes = runes[:max(0, min(len(runes), room-h.width-len(line)-1))] // truncate the hint: if it wrapped, the cursor could not move back to the input
	if len(runes) > 0 {
		out = append(out, []rune(fmt.Sprintf("\x1b[90m%s\x1b[0m\x1b[%dD", string(runes), len(runes)))...)
	}
	return out
}

// hint returns the hint for a line, with a leading space if needed.
func (h *hinter) hint(line string) string {
	typed := strings.Fields(line)
	d, length := h.help.find(typed)
	if d == nil {
		return ""
	}
	ends := strings.HasSuffix(line, " ")
	args := typed[length:]
	if !ends && len(args) > 0 {
		return "" // a word is being typed
	}
	rest := d.rest(args)
	if rest == "" || ends {
		return rest
	}
	return " " + rest
}
