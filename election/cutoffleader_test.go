package election

import (
	"testing"
	"time"

	"holdfast/election/internal/group"
)

func TestTimeWithoutALeaderCountsFromThePartition(t *testing.T) {
	for _, recovers := range []bool{false, true} {
		var o waitTimes
		began := time.Now()
		o.noteCutOff(true, began)
		o.noteCutOff(!recovers, began.Add(time.Second))
		o.observe("", group.NewState(), began.Add(2*time.Second))
		if got := o.isLeaderless(began.Add(reportAfter)); got == recovers {
			t.Errorf("contact has returned: %t, and the missing leader is reported: %t", recovers, got)
		}
	}
}
