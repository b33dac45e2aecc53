package sim

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

func TestStories(t *testing.T) {
	testkit.Slow(t)
	p := build(t, "stories")
	for _, story := range []string{"lost-reset", "remove-one", "remove-two"} {
		t.Run(story, func(t *testing.T) {
			if out, _, err := p.execute(story); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
