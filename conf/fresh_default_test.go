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

func TestGeneratedReadPolicyIsIgnoredWhileReadsAreFresh(t *testing.T) {
	for _, c := range []struct{ text, flags, want string }{
		{"", "", "fresh prefer-replica"},
		{bothLines, "", "fresh prefer-replica"},
		{strings.ReplaceAll(bothLines, "\n", "\r\n"), "", "fresh prefer-replica"},
		{bothLines, "--read-policy master", "fresh master"},
		{bothLines, "--consistency FRESH", "fresh prefer-replica"},
		{bothLines, "--consistency session", "session master"},
		{"consistency = 'session'\n" + bothLines, "", "session master"},
		{freshDefault + "\nread-policy = \"master\"", "", "fresh master"},
		{freshDefault + "\nread-policy = \"nearest\"" + fallbackComment, "", "fresh nearest"},
		{masterFallback, "", "fresh prefer-replica"},
	} {
		equal(t, c.text+" "+c.flags, readsOf(t, c.text, c.flags), c.want)
	}
}

func TestRewriteWithFreshDefault(t *testing.T) {
	const comment = freshDefault + "\n"
	file := filepath.Join(t.TempDir(), "proxy.toml")
	for _, c := range []struct {
		text   string
		change Change
		want   string
	}{
		{"", Change{Key: "port", Text: "1"}, "port = 1\n" + comment},
		{"port = 1\n" + comment, Change{Key: "port", Text: "1"}, "port = 1\n" + comment},
		{"port = 1\n" + bothLines, Change{Key: "port", Text: "1"}, "port = 1\n" + comment},
		{bothLines, Change{Key: "read-policy", Text: "master"}, "read-policy = \"master\"\n" + comment},
		{bothLines, Change{Key: "consistency", Text: "session"}, "consistency = \"session\"\n" + comment},
	} {
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := RewriteWithFreshDefault(file, c.change); err != nil {
			t.Fatal(err)
		}
		text, _ := ReadText(file)
		equal(t, c.text+c.change.Key, text, c.want)
	}
}

func TestChartRepeatsTheFreshDefault(t *testing.T) {
	template, err := ReadText("helm/holdfast/templates/_config.tpl")
	if !strings.Contains(template, "\n"+freshDefault+"\n") {
		t.Errorf("the chart lacks the line %q (%v)", freshDefault, err)
	}
}
