package docpage

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

var (
	link        = regexp.MustCompile(`\]\(([^)#]*)#?([^)]*)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
	sourcePath  = regexp.MustCompile("(?:`| \\./)((?:backend|cmd|conf|election|proxy)/[\\w./-]*\\w)[` \n]")
	testCommand = regexp.MustCompile(`go test (\./\S+) (?:-v )?-run '?([\w|]+)`)
)

// pages changes to the module's root and returns all Markdown files, in full.
func pages(t *testing.T) (all []Page) {
	t.Chdir(moduleRoot(t))
	files := trackedFiles(t, "*.md")
	for _, path := range slices.Sorted(maps.Keys(files)) {
		all = append(all, Page{path, files[path]})
	}
	return all
}

// anchorOf returns the anchor that GitHub gives to a heading.
func anchorOf(heading string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// anchorsOf returns the set of the pages' sections, in the form PATH#ANCHOR.
func anchorsOf(all []Page) map[string]bool {
	anchors := map[string]bool{}
	for _, page := range all {
		for _, m := range heading.FindAllStringSubmatch(page.Prose(), -1) {
			anchors[page.Path+"#"+anchorOf(m[1])] = true
		}
	}
	return anchors
}

// trackedFiles returns the paths and contents of the repository's files that match the patterns of git ls-files.
func trackedFiles(t *testing.T, patterns ...string) map[string]string {
	root, files := moduleRoot(t), map[string]string{}
	list, err := exec.Command("git", append([]string{"-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard"}, patterns...)...).Output()
	testkit.Require(t, "git", err)
	for path := range strings.SplitSeq(string(list), "\x00") {
		if text, err := os.ReadFile(filepath.Join(root, path)); err == nil { // git also lists deleted files
			files[path] = string(text)
		}
	}
	return files
}

func TestLinksResolve(t *testing.T) {
	all := pages(t)
	anchors := anchorsOf(all)
	for _, page := range all {
		for _, m := range link.FindAllStringSubmatch(page.Prose(), -1) {
			target, anchor := page.Path, m[2]
			if strings.Contains(m[1], "://") {
				continue
			}
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page.Path), m[1])
			}
			if !exists(target) || anchor != "" && !anchors[target+"#"+anchor] {
				t.Errorf("%s: broken link %s", page.Path, m[0][1:])
			}
		}
	}
}

// reference matches the path of a page, either with an anchor or after a quoted heading and "in". The quotes may be
// escaped, and a comment may continue on the next line.
var reference = regexp.MustCompile(`(?:"([^"\n]+?)\\?"[\s/#]+in[\s/#]+)?\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)

// Messages, comments, samples, alerts and the chart refer to the manual.
func TestLinksIntoTheManualResolve(t *testing.T) {
	anchors := anchorsOf(pages(t))
	for path, text := range trackedFiles(t, ":!*.md") {
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			page, anchor := m[2], anchorOf(m[1])+m[3]
			if !exists(page) || anchor != "" && !anchors[page+"#"+anchor] {
				t.Errorf("%s: broken reference %s", path, m[0])
			}
		}
	}
}

// releasedAnchors are the sections that the messages, alerts and samples of released versions name. Those versions
// still run, and cannot learn that a section has moved.
var releasedAnchors = map[string][]string{
	"backup.md":             {"list-and-verify", "states"},
	"clients.md":            nil,
	"connect.md":            {"behind-a-shared-address"},
	"internals/machines.md": {"keepalived"},
	"kubernetes.md":         {"restore"},
	"maintenance.md":        {"replace-a-machine"},
	"migration.md":          {"sentinels-without-a-member-list"},
	"operations.md":         {"alerts", "standby"},
	"passwords.md":          {"add-a-password-to-a-running-group"},
	"recovery.md":           {"recovery", "copies-that-differ", "damaged-files", "discarded-writes", "full-disks", "most-machines-are-lost", "most-sentinels-are-lost"},
	"security.md":           {"certificate-expiry", "change-the-password"},
	"separate-units.md":     {"add-a-password-to-a-running-group"},
}

func TestReleasedAnchorsResolve(t *testing.T) {
	anchors := anchorsOf(pages(t))
	for name, sections := range releasedAnchors {
		page := filepath.Join("docs", name)
		if !exists(page) {
			t.Errorf("a released version names %s: keep a page that says where it has moved", page)
		}
		for _, section := range sections {
			if !anchors[page+"#"+section] {
				t.Errorf("a released version names %s#%s: keep that heading", page, section)
			}
		}
	}
}

// indexes maps each directory of the manual to the page that lists its pages.
var indexes = map[string]string{
	"docs":                  "README.md",
	"docs/reference":        "docs/reference/README.md",
	"docs/internals":        "docs/internals/README.md",
	"docs/internals/safety": "docs/internals/safety.md",
}

func TestEveryPageIsInAnIndex(t *testing.T) {
	for _, page := range pages(t) {
		index := indexes[filepath.Dir(page.Path)]
		if !strings.HasPrefix(page.Path, "docs/") || page.Path == index || strings.HasPrefix(page.Text, "# This page has moved\n") {
			continue
		}
		target := strings.TrimPrefix(page.Path, filepath.Dir(index)+"/")
		if index == "" || !strings.Contains(read(t, index), "]("+target+")") {
			t.Errorf("the index %q lacks %s", index, page.Path)
		}
	}
}

func TestSourcePathsExist(t *testing.T) {
	for _, page := range pages(t) {
		for _, m := range sourcePath.FindAllStringSubmatch(page.Text, -1) {
			if !exists(m[1]) {
				t.Errorf("%s: %s does not exist", page.Path, m[1])
			}
		}
	}
}

// "go test -run" succeeds if no test matches, so a command that names a moved test would appear to work.
func TestCommandsNameExistingTests(t *testing.T) {
	for _, page := range pages(t) {
		for _, m := range testCommand.FindAllStringSubmatch(page.Text, -1) {
			var source strings.Builder
			files, _ := filepath.Glob(m[1] + "/*_test.go")
			for _, file := range files {
				source.WriteString(read(t, file))
			}
			for name := range strings.SplitSeq(m[2], "|") {
				if !regexp.MustCompile(`func Test\w*` + strings.TrimPrefix(name, "Test")).MatchString(source.String()) {
					t.Errorf("%s: no test in %s matches %s", page.Path, m[1], name)
				}
			}
		}
	}
}
