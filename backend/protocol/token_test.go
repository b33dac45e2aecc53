package protocol

import (
	"reflect"
	"testing"
)

func TestEveryMistakeInATokenIsFound(t *testing.T) {
	want := JoinToken{"mymaster", "web.1.RANDOM", "SECRET", "0123", []string{"[::1]:26379", "db:26379"}}
	text := want.Encode()
	if got, err := ParseJoinToken(" " + text[:30] + "\r\n" + text[30:] + "\n"); err != nil || !reflect.DeepEqual(got, want) || TokenName(got.ID) != "web.1" {
		t.Fatalf("got %+v, %v", got, err)
	}
	for i := range text {
		for _, wrong := range []string{text[:i], text[:i] + text[i+1:], text[:i] + string(text[i]^1) + text[i+1:], text + text[i:]} {
			if _, err := ParseJoinToken(wrong); err == nil {
				t.Errorf("%q is accepted", wrong)
			}
		}
	}
}
