package commanddocs

import (
	"strings"
	"testing"

	"holdfast/backend/internal/commands"
)

// TestHelp checks the format of Redis: a line about the container, each subcommand, and its description
// moved in by four spaces. HELP itself comes last.
func TestHelp(t *testing.T) {
	var x commands.Ctx
	Help("module")(&x)
	want := "*5\r\n+MODULE <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n+LIST\r\n+    Return the modules; there are none.\r\n" +
		"+HELP\r\n+    Print this help.\r\n"
	if string(x.Out) != want {
		t.Errorf("MODULE HELP: %q, want %q", x.Out, want)
	}
}

// TestHelpedPairs checks that each subcommand has its description.
func TestHelpedPairs(t *testing.T) {
	for _, container := range Helped() {
		if lines := subcommands[container]; len(lines)%2 != 0 || container != strings.ToLower(container) {
			t.Errorf("%s has %d lines, want pairs", container, len(lines))
		}
	}
}
