package sites

import (
	"fmt"
	"testing"

	"holdfast/backend/resp"
)

func TestWhichBufferLimitsMayEndACopy(t *testing.T) {
	const usual = "normal 0 0 0 slave 268435456 67108864 60 pubsub 1 1 1"
	for _, c := range []struct {
		setting    string
		gb, mbPerS int64
		warns      bool
	}{
		{usual, 0, 0, false},
		{usual, 20, 0, false},
		{usual, 0, 5, false},
		{usual, 0, 20, true},
		{usual, 3, 1, true}, // by the soft limit
		{"", 0, 0, false},
		{"", 20, 5, true},
		{"slave 0 0 0", 20, 50, false},
		{"slave 1048576 0 0", 0, 0, true},
		{"replica 0 1048576 2", 0, 0, true},
	} {
		info := resp.Info{"used_memory_dataset": fmt.Sprint(c.gb << 30), "instantaneous_input_kbps": fmt.Sprint(c.mbPerS << 10)}
		mb := neededBufferMB(info, c.setting)
		if (mb > 0) != c.warns || neededBufferMB(info, fmt.Sprint("slave ", mb<<20, " 0 0")) > 0 {
			t.Errorf("%+v: the advice is %d MB", c, mb)
		}
	}
}
