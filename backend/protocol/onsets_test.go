package protocol

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/resp"
)

func TestConditionsKeepTheirOnsets(t *testing.T) {
	var onsets Onsets
	for i, step := range []struct {
		current string // each as subject=text
		since   []int64
	}{
		{"a=x", []int64{1}},
		{"a=y b=y", []int64{1, 2}},
		{"a=z a=y b=y", []int64{3, 1, 2}},
		{"a=z", []int64{3}},
		{"b=y a=z", []int64{5, 3}},
	} {
		var cs Conditions
		for c := range strings.FieldsSeq(step.current) {
			cs.Noticef("kind", "%s", c[2:])
			cs.About(c[:1])
		}
		onsets.Stamp(cs, time.Unix(int64(i+1), 500))
		if !slices.EqualFunc(cs, step.since, func(c Condition, since int64) bool { return c.Since.Unix() == since }) {
			t.Errorf("%s: got %v, want the times %v", step.current, cs, step.since)
		}
		if got := ParseConditions(resp.ParseInfo(cs.InfoLines())); !slices.Equal(got, cs) {
			t.Errorf("INFO turns %v into %v", cs, got)
		}
	}
}
