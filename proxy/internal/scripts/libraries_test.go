package scripts

import (
	"fmt"
	"strings"
	"testing"
)

// libraries parses words such as a1, which stands for version 1 of the library a.
func libraries(words string) Libraries {
	all := Libraries{}
	for _, w := range strings.Fields(words) {
		all[w[:1]] = Library{Code: w}
	}
	return all
}

func TestCommandsToMatch(t *testing.T) {
	for _, test := range []struct{ target, models, want string }{
		{"", "a1 b1|a1 b1", "[[FUNCTION LOAD REPLACE a1] [FUNCTION LOAD REPLACE b1]]"},
		{"a1 b1 c1", "a1 b2|a1 b2", "[[FUNCTION DELETE c] [FUNCTION LOAD REPLACE b2]]"},
		{"a1", "|", "[[FUNCTION DELETE a]]"},
		{"z1", "|", "[]"}, // the models have never had z
		{"z1", "a1", "[[FUNCTION LOAD REPLACE a1]]"},
		{"", "|a1", "[[FUNCTION LOAD REPLACE a1]]"},
		{"a1", "a1 b1|a1", "[]"},    // b is being deleted
		{"a1 b1", "a1|a1 b1", "[]"}, // b is being loaded
		{"a2", "a1|a2", "[]"},       // a is being replaced
	} {
		var models []Libraries
		for m := range strings.SplitSeq(test.models, "|") {
			models = append(models, libraries(m))
		}
		if got := fmt.Sprint(libraries(test.target).CommandsToMatch(models, func(name string) bool { return name != "z" })); got != test.want {
			t.Errorf("%q to match %q: got %s, want %s", test.target, test.models, got, test.want)
		}
	}
}
