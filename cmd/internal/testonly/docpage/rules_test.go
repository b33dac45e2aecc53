package docpage

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// procedureCall matches a call of Procedure outside comments, with its page and heading.
var procedureCall = regexp.MustCompile(`(?m)^[^/\n]*\bdocpage\.Procedure\([\w.]+, "([^"]+)", "([^"]+)"\)`)

// This test checks that some test takes each section as its procedure. That test fails if it skips a block.
func TestEveryCommandIsTypedOrAnExample(t *testing.T) {
	taken := map[[2]string]bool{}
	for _, source := range trackedFiles(t, "*_test.go") {
		for _, m := range procedureCall.FindAllStringSubmatch(source, -1) {
			taken[[2]string{"docs/" + m[1], m[2]}] = true
		}
	}
	for _, page := range UsersPages(t) {
		for _, b := range Parse(page.Text) {
			if b.Language == "sh" && !b.IsExample() && !taken[[2]string{page.Path, b.Heading}] {
				t.Errorf("%s, %q: type this block in a test with docpage.Procedure, or add the word \"example\" after its language:\n%s", page.Path, b.Heading, b.Text)
			}
		}
	}
}

// Commands in a block of any other language would escape the test above.
var languages = []string{"sh", "text", "toml", "yaml", "ini", "conf", "python", "js", "java", "go", "ruby", "php", "lua", "json"}

// commandLine matches a prompt or a common program, with its arguments.
const commandLine = `(?:[A-Z_]+=\S* +)*(?:\./)?(?:\$|sudo|holdfast|systemctl|journalctl|redis-cli|kubectl|helm|docker|apt|dnf|go|` +
	`cat|cd|chown|cp|curl|mv|rm|scp|sed|tail|tar) .*`

var (
	// otherBlock matches the beginning of a block that Parse does not see: one between tildes, or an indented command.
	otherBlock = regexp.MustCompile(`(?m)^ *~~~.*|^\n {4,}` + commandLine)
	// misplacedCommand matches a command in a block for output or for a file, which no test would type.
	misplacedCommand = regexp.MustCompile(`(?m)(?:^|\| |&& ) *` + commandLine)
)

func TestBlocksHaveALanguageAndParse(t *testing.T) {
	for _, page := range UsersPages(t) {
		for _, found := range otherBlock.FindAllString(page.Prose(), -1) {
			t.Errorf("%s: put %q between lines of three backquotes", page.Path, strings.TrimSpace(found))
		}
		for _, b := range Parse(page.Text) {
			if !slices.Contains(languages, b.Language) {
				t.Errorf("%s, %q: a block has the language %q, want one of %v", page.Path, b.Heading, b.Language, languages)
			}
			if b.Language != "sh" {
				for _, found := range misplacedCommand.FindAllString(b.Text, -1) {
					t.Errorf("%s, %q: put %q in a block of the language sh", page.Path, b.Heading, found)
				}
				continue
			}
			if out, err := exec.Command("bash", "-n", "-c", b.Text).CombinedOutput(); err != nil || len(out) > 0 {
				t.Errorf("%s, %q: bash cannot parse a block (%v): %s", page.Path, b.Heading, err, out)
			}
		}
	}
}

var forContributors = regexp.MustCompile(`\bgo\s+test\b|\bTest[A-Z]\w*|[Ee]arlier\s+release`)

func TestUsersPagesOmitTestsAndHistory(t *testing.T) {
	for _, page := range UsersPages(t) {
		if page.Path == "docs/reference/measurements.md" {
			continue // some figures are measured by tests
		}
		for _, found := range forContributors.FindAllString(page.Text, -1) {
			if page.Path != "README.md" || found != "go test" {
				t.Errorf("%s has %q: tests belong in docs/internals, and versions by their numbers in docs/upgrade.md", page.Path, found)
			}
		}
	}
}

// recorder is a test that only records its failures.
type recorder struct {
	testing.TB
	end      func()
	failures int
}

func (r *recorder) Cleanup(f func())      { r.end = f }
func (r *recorder) Errorf(string, ...any) { r.failures++ }

func TestProcedureRequiresEveryBlock(t *testing.T) {
	steps := len(Section(t, "deploy.md", "Three machines"))
	for typed := range steps + 1 {
		r := &recorder{TB: t}
		for _, b := range Procedure(r, "deploy.md", "Three machines").With("10.0.0.", "192.0.2.")[:typed] {
			b.Type()
		}
		if r.end(); r.failures != steps-typed {
			t.Errorf("%d of %d blocks are typed: %d failures", typed, steps, r.failures)
		}
	}
}
