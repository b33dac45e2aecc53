package history

import (
	"testing"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

func TestWhichDiscardedWritesAreAnnounced(t *testing.T) {
	type loss = protocol.Loss
	for name, c := range map[string]struct {
		loss         loss
		losslessFrom uint64
		want         uint64
	}{
		"a failover that seemed safe":      {loss{Epoch: 3}, 3, 1},
		"the failover has announced it":    {loss{Epoch: 3}, 6, 0},
		"the log is younger":               {loss{Epoch: 2}, 3, 1},
		"the log has skipped epochs":       {loss{Epoch: 3}, 4, 1},
		"this sentinel lags":               {loss{Epoch: 3, Master: 7}, 3, 0},
		"the next master had the writes":   {loss{Epoch: 3, ReplID: "a", Unless: 100}, 3, 0},
		"the next master began before":     {loss{Epoch: 3, ReplID: "a", Unless: 101}, 3, 1},
		"the data came from another group": {loss{Epoch: 3, ReplID: "x", Unless: 101}, 3, 0},
	} {
		dir := t.TempDir()
		l := Open(dir, quiet())
		g := tell(l, 5).then(group.Sealing, sealFor(group.ForODown)).then(group.Promoting, choose("b")).then(group.Stable, nil).now
		g.Starts = []group.Start{{Epoch: 3, ReplID: "a"}, {Epoch: 5, Offset: 50}, {Epoch: 6, ReplID: "b", Offset: 100}}
		g.LosslessFrom, c.loss.At = c.losslessFrom, start
		reason := l.Discarded(g, "a", c.loss)
		l.Discarded(g, "c", c.loss)
		l.Close()
		l = Open(dir, quiet())
		again := l.Discarded(g, "a", c.loss)
		l.Close()
		if (reason != "") != (c.want > 0) || again != "" || l.Summary("g").Losses.N != c.want || l.Failovers("g")[0].Loss != reason {
			t.Errorf("%s: announced %q, then %q; %+v", name, reason, again, l.Summary("g"))
		}
	}
}
