package conf

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const bothLines = freshDefault + "\n" + masterFallback + "\n"

// readsOf returns the consistency and read-policy of a proxy's file and flags.
func readsOf(t *testing.T, text, flags string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "proxy.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := Load[ProxyConfig](file, strings.Fields("--master 127.0.0.1:1 "+flags))
	if err != nil {
		t.Fatal(err)
	}
	return s.Config().Consistency + " " + s.Config().ReadPolicy
}

func TestFreshDefaultYieldsToEverySetting(t *testing.T) {
	for _, c := range []struct{ text, flags, want string }{
		{"", "", "session prefer-replica"},
		{bothLines, "", "fresh prefer-replica"},
		{strings.ReplaceAll(bothLines, "\n", "\r\n"), "", "fresh prefer-replica"},
		{bothLines, "--read-policy master", "fresh master"},
		{bothLines, "--consistency FRESH", "fresh prefer-replica"},
		{bothLines, "--consistency session", "session master"},
		{"consistency = 'session'\n" + bothLines, "", "session master"},
		{freshDefault + "\nread-policy = \"master\"", "", "fresh master"},
		{freshDefault + "\nread-policy = \"nearest\"" + fallbackComment, "", "fresh nearest"},
		{masterFallback, "", "session master"},
	} {
		equal(t, c.text+" "+c.flags, readsOf(t, c.text, c.flags), c.want)
	}
}

func TestRewriteWithFreshDefault(t *testing.T) {
	file := filepath.Join(t.TempDir(), "proxy.toml")
	for _, c := range []struct {
		change Change
		want   string
	}{
		{Change{Key: "port", Text: "1"}, "port = 1\n" + bothLines},
		{Change{Key: "port", Text: "1"}, "port = 1\n" + bothLines},
		{Change{Key: "read-policy", Text: "master"}, "port = 1\nread-policy = \"master\"\n" + freshDefault + "\n"},
		{Change{Key: "read-policy", Remove: true}, "port = 1\n" + bothLines},
		{Change{Key: "consistency", Text: "strong"}, "port = 1\nconsistency = \"strong\"\n"},
		{Change{Key: "consistency", Remove: true}, "port = 1\n" + bothLines},
	} {
		if err := RewriteWithFreshDefault(file, c.change); err != nil {
			t.Fatal(err)
		}
		text, _ := ReadText(file)
		equal(t, c.change.Key, text, c.want)
	}
}

func TestChartRepeatsTheFreshDefault(t *testing.T) {
	template, err := ReadText("helm/holdfast/templates/_config.tpl")
	for line := range strings.Lines(bothLines) {
		if !strings.Contains(template, "\n"+line) {
			t.Errorf("the chart lacks the line %q (%v)", line, err)
		}
	}
}
