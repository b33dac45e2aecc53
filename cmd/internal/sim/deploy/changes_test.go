package deploy

import (
	"strings"
	"testing"
	"time"
)

func TestPossibleValues(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	first, second := &change{"first", at(1), at(3)}, &change{"second", at(4), at(5)}
	failed := &change{value: "failed", began: at(0)}
	for name, c := range map[string]struct {
		changes  []*change
		safeFrom int64
		want     string
	}{
		"one after the other":   {[]*change{first, second}, 0, "second"},
		"at the same time":      {[]*change{first, {"other", at(2), at(4)}}, 0, "first other"},
		"a failure":             {[]*change{failed}, 0, "initial failed"},
		"a failure may be late": {[]*change{failed, first}, 0, "failed first"},
		"before a loss":         {[]*change{first, second}, 6, "initial first second"},
		"after a loss":          {[]*change{first, second}, 4, "second"},
	} {
		values := changeLog{"user": c.changes}.possible("user", "initial", at(c.safeFrom))
		if got := strings.Join(values, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyTheLastEarlierChangeIsRepeated(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	l := changeLog{
		"old": {{"first", at(1), at(2)}, {"second", at(3), at(4)}, {"own", at(6), at(7)}},
		"new": {{"own", at(6), at(7)}},
	}
	want := func(name, values string) {
		t.Helper()
		if got := strings.Join(l.possible(name, "initial", at(0)), " "); got != values {
			t.Errorf("%s: got %q, want %q", name, got, values)
		}
	}
	l.repeat(at(5), at(8))
	want("old", "second own")
	want("new", "own")
	l["old"] = append(l["old"], &change{"later", at(9), at(10)})
	want("old", "later")
}
