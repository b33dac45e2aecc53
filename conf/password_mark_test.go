package conf

import (
	"strings"
	"testing"
)

// Each history is a series of starts in one directory. A start that must be refused begins with "!".
func TestPasswordMark(t *testing.T) {
	const required, optional = "--password a", "--password-optional yes"
	histories := [][]string{
		{"", "", required, "!", "!", required, "!"},
		{required, required + " " + optional, ""},
		{required, optional, "", required, "!"},
		{required + " " + optional, ""},
		{required, "--requirepass a", ""},
		{required + " --requirepass a", "!"},
	}
	for _, history := range histories {
		playHistory[NodeConfig](t, "", history)
		playHistory[SentinelConfig](t, "--raft.single yes", history)
		playHistory[ProxyConfig](t, "--master 127.0.0.1:1", history)
	}
	playHistory[NodeConfig](t, "", []string{required, "!--requirepass a --user default on nopass", "!--requirepass a --aclfile users.acl"})
	playHistory[ProxyConfig](t, "--master 127.0.0.1:1", []string{required, "--port 7000", "!", "--auth-pass a", ""})
}

func playHistory[C Config](t *testing.T, always string, history []string) {
	t.Helper()
	dir := t.TempDir()
	for i, start := range history {
		flags, refused := strings.CutPrefix(start, "!")
		s, err := New[C](append(strings.Fields(always+" "+flags), "--dir", dir)...)
		if err != nil {
			t.Fatal(err)
		}
		mark := PasswordMarkOf(s.Config())
		if err := mark.Check(); (err != nil) != refused {
			t.Errorf("%T, start %d of %q: %v", s, i, history, err)
		}
		if err := mark.Update(); err != nil {
			t.Fatal(err)
		}
	}
}
