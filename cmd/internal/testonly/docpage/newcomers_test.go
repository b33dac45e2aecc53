package docpage

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/conf"
)

var newcomersPages = []string{"README.md", "docs/start.md", "docs/containers.md", "docs/deploy.md", "docs/connect.md", "docs/clients.md", "docs/reference/glossary.md"}

// dottedNumber matches a whole version or IP address, so that a part of an address never passes for a version.
var dottedNumber = regexp.MustCompile(`\d+(?:\.\d+)+`)

// otherReleases returns the versions 0.x.y in text, except the current one.
func otherReleases(text string) []string {
	return slices.DeleteFunc(dottedNumber.FindAllString(text, -1), func(number string) bool {
		return !strings.HasPrefix(number, "0.") || strings.Count(number, ".") != 2 || number == conf.Version
	})
}

func TestNewcomersPagesNameNoOtherRelease(t *testing.T) {
	for text, want := range map[string]int{
		"back to 0.2.0.": 1, "holdfast_0.3.0_amd64.deb": 1, "v0.1.0": 1,
		conf.Version: 0, "10.0.0.1 and 0.0.0.0": 0, "Redis 7.4.1, 0.2 s": 0,
	} {
		if got := otherReleases(text); len(got) != want {
			t.Errorf("%q: found %q, want %d releases", text, got, want)
		}
	}
	for _, page := range UsersPages(t) {
		if found := otherReleases(page.Text); len(found) > 0 && slices.Contains(newcomersPages, page.Path) {
			t.Errorf("%s is for new users, but names the releases %v: move that to docs/upgrade.md", page.Path, found)
		}
	}
}
