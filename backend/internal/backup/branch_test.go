package backup

import (
	"regexp"
	"testing"

	"holdfast/backend/internal/archive"
)

func TestTheFirstRemedyKeepsTheOwnBranch(t *testing.T) {
	remedy := regexp.MustCompile(`(dismiss|keep) \S+ \w+`)
	for want, b := range map[string]archive.Branch{
		"dismiss 'url' clone":  {State: archive.Contested, Others: []string{"clone"}},
		"dismiss 'url' BRANCH": {State: archive.Contested, Others: []string{"original"}, Copy: true},
		"keep 'url' own":       {State: archive.Copied, Copy: true},
	} {
		b.ID = "own"
		if text := explain(b, "url").Error(); remedy.FindString(text) != want {
			t.Errorf("want %q first in: %s", want, text)
		}
	}
}
