package reload

import (
	"encoding/json"
	"errors"
	"testing"
)

func TestLongDurationsReachEveryRelease(t *testing.T) {
	type message struct {
		Ages
		Waited
	}
	for _, ms := range []uint64{0, 1<<32 - 2, 3653 * 24 * 3600_000} {
		var current message
		var released struct{ ConnectedMS, IdleMS, WaitedMS uint32 } // as in 0.4.0
		text, err := json.Marshal(message{NewAges(ms+2, ms+1), NewWaited(ms)})
		if err := errors.Join(err, json.Unmarshal(text, &current), json.Unmarshal(text, &released)); err != nil {
			t.Fatal(err)
		}
		if current.Connected() != ms+2 || current.Idle() != ms+1 || current.MS() != ms || released.WaitedMS != uint32(ms) {
			t.Errorf("%d ms arrive as %+v and %+v", ms, current, released)
		}
	}
}
