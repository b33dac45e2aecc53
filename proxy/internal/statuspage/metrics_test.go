package statuspage

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/election/verdict"
)

func TestUnknownKindsAddNoSeries(t *testing.T) {
	d := verdict.Digest{Notices: []verdict.Entry{{Kind: "throttled"}, {Kind: "throttled"}}}
	for i := range 50 {
		d.Notices = append(d.Notices, verdict.Entry{Kind: fmt.Sprint("\xff", i)})
	}
	series := make(chan prometheus.Metric, 100)
	if collectConditions(series, d); len(series) != 3 {
		t.Errorf("got %d series, want throttled, and other for both severities", len(series))
	}
}
