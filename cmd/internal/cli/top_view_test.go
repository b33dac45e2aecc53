package cli

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

func TestTopStaysTextAndFitsTheScreen(t *testing.T) {
	for _, name := range []protocol.TopText{"", "\x1b]0;x\a", "a\u202eb", "\xff\x9b", "a\tb\r\n", protocol.TopText(strings.Repeat("k", 1000))} {
		who := &protocol.TopClient{Name: name, User: name, Addr: string(name), Proxy: string(name)}
		rows := slices.Repeat([]protocol.TopRow{{Name: name, Client: who}}, 30)
		top := protocol.Top{Missing: []string{string(name)}, Users: rows, Clients: rows, Keys: rows, Replies: []protocol.TopReply{{Command: []protocol.TopText{name}}}}
		for _, size := range [][2]int{{80, 24}, {200, 60}, {5, 2}} {
			screen := strings.TrimPrefix(topScreen(top, nil, size[0], size[1]), "\x1b[H\x1b[J")
			lines := strings.Split(screen, "\n")
			if len(lines) > size[1] || size[1] > 20 && !strings.Contains(screen, "REPLY") {
				t.Errorf("does not fit %v:\n%q", size, lines)
			}
			for _, line := range lines {
				if len(line) > size[0] || strings.ContainsFunc(line, func(r rune) bool { return r < ' ' || r > '~' }) {
					t.Errorf("at %v: %q", size, line)
				}
			}
		}
	}
}
