package floating

import (
	"testing"
	"time"

	"holdfast/election/topology"
)

func TestBatchOutlivesALostReply(t *testing.T) {
	for arrives, want := range map[bool]int{true: 0, false: 1} {
		lists, now := Clients{}, time.Now()
		lists.Update(topology.FloatingReport{List: 1, Generation: 1, Opened: []topology.FloatingClient{{Port: 6380}}}, now)
		second := topology.FloatingReport{List: 2, Generation: 2, Holds: true}
		if lists.Take(second, now); arrives {
			lists.Update(second, now)
		}
		if got := lists.Take(topology.FloatingReport{List: 3, Generation: 3, Holds: true}, now); len(got) != want {
			t.Errorf("reply arrives: %v; the third holder gets %v, want %d", arrives, got, want)
		}
	}
}
