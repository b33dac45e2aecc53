package serve

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/internal/testonly/docpage"
	"holdfast/conf"
)

var (
	// namedFile matches a first line that says which file the text is for.
	namedFile = regexp.MustCompile(`\A[^\n]*/(holdfast|node|sentinel|proxy)\.toml`)
	// writtenFile matches a command that writes a TOML file, and the file's text.
	writtenFile = regexp.MustCompile(`(?ms)^(cat [^\n]*\.toml <<[^\n]*\n.*?)^END$`)
	assignment  = regexp.MustCompile(`^[\w.-]+ = `) // without the spaces, it is a field of INFO or a variable
	codeSpan    = regexp.MustCompile("`([^`]+)`")
)

// No test starts a component with the fragments of files, or with the settings within sentences. The program must at
// least accept them.
func TestManualNamesRealSettings(t *testing.T) {
	checked := 0
	for _, page := range docpage.UsersPages(t) {
		for _, text := range settingsOf(page) {
			checked++
			if err := checkTOML(t, text); err != nil {
				t.Errorf("%s: %v in:\n%s", page.Path, err, text)
			}
		}
	}
	if checked < 40 {
		t.Errorf("only %d texts with settings were found", checked)
	}
	for _, wrong := range []string{
		"max-memory = 1", `maxmemory = "plenty"`, "consistency = fresh", `read-policy = "closest"`, "[proxy]\nappendonly = true",
		"# /etc/holdfast/proxy.toml\nappendonly = true", "# /etc/holdfast/node.toml\npeers = []", "[[monitor]]\nname = \"a\"\nqorum = 2",
		`metrics = "perhaps"`, `port-offset = "x"`, "# /etc/holdfast/holdfast.toml\n[proxy]\ncluster = []",
	} {
		if checkTOML(t, wrong) == nil {
			t.Errorf("%q passes the check", wrong)
		}
	}
}

// settingsOf returns the TOML texts of a page: its blocks, the files that its commands write, and single assignments.
func settingsOf(page docpage.Page) (texts []string) {
	for _, b := range docpage.Parse(page.Text) {
		if b.Language == "toml" {
			texts = append(texts, b.Text)
		}
		for _, m := range writtenFile.FindAllStringSubmatch(b.Text, -1) {
			texts = append(texts, "# "+m[1]) // the command names the file
		}
	}
	for _, m := range codeSpan.FindAllStringSubmatch(page.Prose(), -1) {
		if text := strings.ReplaceAll(m[1], "\n", " "); assignment.MatchString(text) {
			texts = append(texts, strings.ReplaceAll(text, "[...]", "[]"))
		}
	}
	return texts
}

// checkTOML returns an error if the text has invalid syntax, an unknown key or an invalid value. A text that does not name
// its file must be valid for a machine, or for one of the components.
func checkTOML(t *testing.T, text string) error {
	file := filepath.Join(t.TempDir(), "manual.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	entries, err := conf.ReadEntries(file)
	if err != nil {
		return err
	}
	problems := map[string]error{"holdfast": checkEach(entries, new(options).take)}
	for _, kind := range kinds {
		problems[kind.String()] = checkEach(entries, func(e conf.Entry) error { return checkDirective(kind, e) })
	}
	if m := namedFile.FindStringSubmatch(text); m != nil {
		return problems[m[1]]
	}
	if slices.Contains(slices.Collect(maps.Values(problems)), nil) {
		return nil
	}
	return problems["holdfast"]
}

func checkEach(entries []conf.Entry, check func(conf.Entry) error) error {
	for _, e := range entries {
		if err := check(e); err != nil {
			return fmt.Errorf("%s: %w", e.Key, err)
		}
	}
	return nil
}

// checkDirective checks an entry of a component's own file. A sentence may name a key of a monitor without its table.
func checkDirective(kind conf.Part, e conf.Entry) error {
	d := cmp.Or(conf.Lookup(kind, e.Key), conf.Lookup(kind, "monitor."+e.Key))
	if d == nil {
		return errors.New("unknown key")
	}
	_, err := e.Text(d)
	return err
}
