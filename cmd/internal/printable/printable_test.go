package printable

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
)

func TestName(t *testing.T) {
	for name, want := range map[string]string{
		"jürgen":              "jürgen",
		"用户\u3000می\u200cشود": "用户\u3000می\u200cشود",
		"\x1b]0;title\a":      `\x1b]0;title\x07`,
		"a\rb\r\nc\td":        `a\x0db\x0d\nc\td`,
		"\u009b2J\x9b\x7f":    `\u009b2J\x9b\u007f`,
		"\u202enimda":         `\u202enimda`,
	} {
		if got := Name(name); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func TestWriterLeavesNoControlAndKeepsJSON(t *testing.T) {
	var all, plain, encoded strings.Builder
	for r := range rune(0x3000) {
		all.WriteRune(r)
	}
	if _, err := Writer(&plain).Write([]byte(all.String())); err != nil {
		t.Fatal(err)
	}
	if i := strings.IndexFunc(plain.String(), func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }); i >= 0 {
		t.Errorf("%.1q remains", plain.String()[i:])
	}
	if err := json.NewEncoder(Writer(&encoded)).Encode(all.String()); err != nil {
		t.Fatal(err)
	}
	var decoded string
	if err := json.Unmarshal([]byte(encoded.String()), &decoded); err != nil || decoded != all.String() {
		t.Errorf("JSON has changed: %v", err)
	}
}
