package discovery

import (
	"slices"
	"testing"
)

func TestOneSentinelIsEnoughToKnowAnotherProxy(t *testing.T) {
	var answers []bool
	o := OtherProxies{OnChange: func(known bool) { answers = append(answers, known) }}
	o.note("a", false)
	o.note("a", true)
	o.note("b", true)
	o.note("a", false)
	o.note("c", false)
	if !slices.Equal(answers, []bool{true}) || !slices.Equal(o.sentinels(), []string{"b"}) {
		t.Errorf("the answers are %v, from %v", answers, o.sentinels())
	}
	o.note("b", false)
	if !slices.Equal(answers, []bool{true, false}) {
		t.Errorf("the answers are %v after the last sentinel has forgotten the other proxy", answers)
	}
}
