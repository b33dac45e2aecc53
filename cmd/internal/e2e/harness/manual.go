package harness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Block is a fenced block of a page of the manual: commands, unless it has a language.
type Block struct{ Language, Text string }

// ManualSection returns the blocks below a heading of a page in docs/, up to the next heading.
func ManualSection(t *testing.T, page, heading string) []Block {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(Root, "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, below, found := strings.Cut(string(text), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}
	var blocks []Block
	inside, indent := false, ""
	for line := range strings.Lines(below) {
		before, language, fence := strings.Cut(strings.TrimSuffix(line, "\n"), "```")
		switch {
		case fence && !inside:
			inside, indent = true, before
			blocks = append(blocks, Block{Language: language})
		case fence:
			inside = false
		case inside:
			blocks[len(blocks)-1].Text += strings.TrimPrefix(line, indent)
		case strings.HasPrefix(line, "#"):
			return blocks
		}
	}
	return blocks
}
