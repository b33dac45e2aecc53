package election

import (
	"log/slog"
	"testing"
	"time"

	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
)

func TestOutageBeginsWithTheLastReply(t *testing.T) {
	for silence, want := range map[time.Duration]int{time.Second: 0, 30 * time.Second: 1} {
		h, replied := history.Open(t.TempDir(), slog.New(slog.DiscardHandler)), time.Now()
		c, g, master := chronicle{at: replied.Add(silence)}, &group.Group{Phase: group.Stable}, &node{}
		g.Opened.Epoch = 1
		master.health.Start(replied)
		for _, master.down = range []bool{true, false} {
			c.updateOutage(h, g, master)
		}
		if got := h.Events(""); len(got) != want || want > 0 && !got[0].At.Equal(replied) {
			t.Errorf("after %v: got %v", silence, got)
		}
		h.Close()
	}
}

func TestProxiesHaveTimeToFindASentinelThatCatchesUp(t *testing.T) {
	for known, want := range map[time.Duration]string{0: "", proxiesReturn: "", proxiesReturn + chronicleEvery: "down"} {
		now, got := time.Now(), ""
		c := chronicle{at: now, began: now.Add(-known)}
		c.updateProxies([]group.Proxy{{Addr: "p:1", GoneAt: now.Unix()}}, false, func(_ subject, text string, _ time.Time) { got = text })
		if got != want {
			t.Errorf("%v after learning of the group: got %q, want %q", known, got, want)
		}
	}
}
