package conf

import (
	"bytes"
	"os"
	"testing"
)

// Helm reads only files inside a chart, and a symbolic link does not survive every checkout or archive. So the
// chart has its own copy of the alerting rules.
func TestChartHasTheAlertingRules(t *testing.T) {
	const original, chart = "prometheus/alerts.yml", "helm/holdfast/alerts.yml"
	want, err := os.ReadFile(original)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(chart); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the chart's rules are out of date (%v): run cp conf/%s conf/%s", err, original, chart)
	}
}
