package maxmemory

import (
	"testing"

	"holdfast/conf"
)

func TestEffortFollowsFragmentation(t *testing.T) {
	const mb = 1 << 20
	cfg := &conf.NodeConfig{DefragIgnoreBytes: 8 * mb, DefragThresholdLower: 10, DefragCycleMin: 1, DefragCycleMax: 25}
	for _, c := range []struct {
		fragmented, used int64
		upper, want      int
	}{
		{7, 1, 100, 0}, {90, 1000, 100, 0}, {100, 1000, 100, 1}, {550, 1000, 100, 13}, {9000, 1000, 100, 25},
		{9, 0, 100, 25}, {100, 1000, 10, 25}, {100, 1000, 0, 25},
	} {
		cfg.DefragThresholdUpper = c.upper
		if got := effort(cfg, c.fragmented*mb, c.used*mb); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
