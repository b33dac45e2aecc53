package protocol

import (
	"reflect"
	"testing"
)

func TestPipelinesNotice(t *testing.T) {
	want := Pipelines{Answered: 70, List: []Pipeline{{First: 1, Last: 16}, {First: 20, Last: 20, Continued: true}}}
	text := want.AppendTo(nil)
	if string(text) != "HOLDFAST PIPELINES 70 1-16 +20-20\r\n" {
		t.Errorf("encoded as %q", text)
	}
	var got Pipelines
	if size := got.Parse(append(text, "*1\r\n"...)); size != len(text) || !reflect.DeepEqual(got, want) {
		t.Errorf("%d bytes, %+v", size, got)
	}
	for size := range len(text) {
		if got.Parse(text[:size]) != 0 {
			t.Errorf("%q counts as complete", text[:size])
		}
	}
}
