package docpage

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	codeBlock   = regexp.MustCompile("(?s)```.*?```")
	link        = regexp.MustCompile(`\]\(([^)#]*)#?([^)]*)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
	sourcePath  = regexp.MustCompile("(?:`| \\./)((?:backend|cmd|conf|election|proxy)/[\\w./-]*\\w)[` \n]")
	testCommand = regexp.MustCompile(`go test (\./\S+) (?:-v )?-run '?([\w|]+)`)
)

// pages changes to the module's root and returns the README followed by the pages in docs/.
func pages(t *testing.T) []string {
	t.Chdir(moduleRoot(t))
	docs, _ := filepath.Glob("docs/*.md")
	if len(docs) == 0 {
		t.Fatal("docs/ has no pages")
	}
	return append([]string{"README.md"}, docs...)
}

func prose(t *testing.T, page string) string { return codeBlock.ReplaceAllString(read(t, page), "") }

func TestLinksResolve(t *testing.T) {
	all, anchors := pages(t), map[string]bool{}
	for _, page := range all {
		for _, m := range heading.FindAllStringSubmatch(prose(t, page), -1) {
			words := punctuation.ReplaceAllString(strings.ToLower(m[1]), "")
			anchors[page+"#"+strings.ReplaceAll(words, " ", "-")] = true
		}
	}
	for _, page := range all {
		for _, m := range link.FindAllStringSubmatch(prose(t, page), -1) {
			target, anchor := page, m[2]
			if strings.Contains(m[1], "://") {
				continue
			}
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			if !exists(target) || anchor != "" && !anchors[target+"#"+anchor] {
				t.Errorf("%s: broken link %s", page, m[0][1:])
			}
		}
	}
}

func TestReadmeListsEveryPage(t *testing.T) {
	for _, page := range pages(t)[1:] {
		if !strings.Contains(read(t, "README.md"), "]("+page+") |") {
			t.Errorf("the index in README.md lacks %s", page)
		}
	}
}

func TestSourcePathsExist(t *testing.T) {
	for _, page := range pages(t) {
		for _, m := range sourcePath.FindAllStringSubmatch(read(t, page), -1) {
			if !exists(m[1]) {
				t.Errorf("%s: %s does not exist", page, m[1])
			}
		}
	}
}

// "go test -run" succeeds if no test matches, so a command that names a moved test would appear to work.
func TestCommandsNameExistingTests(t *testing.T) {
	for _, page := range pages(t) {
		for _, m := range testCommand.FindAllStringSubmatch(read(t, page), -1) {
			var source strings.Builder
			files, _ := filepath.Glob(m[1] + "/*_test.go")
			for _, file := range files {
				source.WriteString(read(t, file))
			}
			for name := range strings.SplitSeq(m[2], "|") {
				if !regexp.MustCompile(`func Test\w*` + strings.TrimPrefix(name, "Test")).MatchString(source.String()) {
					t.Errorf("%s: no test in %s matches %s", page, m[1], name)
				}
			}
		}
	}
}
