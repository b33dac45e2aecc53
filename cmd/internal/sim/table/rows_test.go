package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../../.."

// elsewhere lists the files of docs/reference/data-directory.md that have no row, and the tests that take their place.
var elsewhere = []struct{ files, reason, pkg, test string }{
	{"backup-copied", "it is empty, and only a copied directory has it", "backend", "TestCopiedDiskIsRememberedUntilKept"},
	{"user-versions", "it matters only to an edit of the users in a file, and the table makes none", "backend", "TestDamagedVersionsMakeTheFilesOld"},
	{"removed serve.waiting serve.confirmed", "a machine that has one is neither master nor replica", "cmd/internal/serve", "TestContentOfMarkersAndLocksIsIgnored"},
	{"discovery.json", "serve gives its sentinel a member list", "election/internal/discovery", "TestDamagedVoteIsRefused"},
	{"proxy-….sentinels", "only a proxy outside serve has it", "proxy/internal/discovery", "TestDamagedSentinelsAreNotFollowed"},
	{"joined.pem", "the simulation has no TLS", "proxy/internal/join", "TestDamagedIdentityIsRefused"},
	{"….password-required", "only its existence counts", "conf", "TestPasswordMark"},
	{"up.json up-flags.json layout", "the simulation does not run holdfast up", "cmd/internal/up", "TestDamagedFiles"},
}

func TestEveryFileOfThePageIsCovered(t *testing.T) {
	names := filesOfThePage(t)
	var assigned []string
	for _, e := range elsewhere {
		assigned = append(assigned, strings.Fields(e.files)...)
		sources, _ := filepath.Glob(filepath.Join(root, e.pkg, "*_test.go"))
		if !slices.ContainsFunc(sources, func(file string) bool { return strings.Contains(read(t, file), "func "+e.test+"(") }) {
			t.Errorf("%s has no row, because %s, but %s has no %s", e.files, e.reason, e.pkg, e.test)
		}
	}
	for _, name := range names {
		if slices.Contains(assigned, name) == slices.ContainsFunc(rows, func(r row) bool { return covers(r, name) }) {
			t.Errorf("docs/reference/data-directory.md names %s: add it to either rows or elsewhere", name)
		}
	}
	for _, r := range rows {
		if !slices.ContainsFunc(names, func(name string) bool { return covers(r, name) }) {
			t.Errorf("docs/reference/data-directory.md does not name %s", r.pattern)
		}
	}
}

func covers(r row, name string) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSuffix(name, "/")), "…", "[^/]+")
	return regexp.MustCompile("(^|/)" + pattern + "(/|$)").MatchString(r.pattern)
}

// filesOfThePage returns the names in the first column of each table.
func filesOfThePage(t *testing.T) (names []string) {
	page := regexp.MustCompile(`(?m)^.*\n\|-.*`).ReplaceAllString(read(t, root+"/docs/reference/data-directory.md"), "") // the headings
	column := strings.Join(regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(page, -1), "")
	for _, match := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(column, -1) {
		names = append(names, match[1])
	}
	return names
}

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
