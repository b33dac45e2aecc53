package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/load"
)

func TestMedian(t *testing.T) {
	for _, tc := range []struct {
		figures []float64
		want    float64
	}{{nil, 0}, {[]float64{3}, 3}, {[]float64{9, 1, 5}, 5}, {[]float64{4, 1, 2, 100}, 3}} {
		if got := median(tc.figures); got != tc.want {
			t.Errorf("median of %v: %v, want %v", tc.figures, got, tc.want)
		}
	}
}

func TestReportPrintsRatiosOfMedians(t *testing.T) {
	o := &systemsOptions{options: options{rounds: 3, depths: []int{1}, conns: 50}}
	turns := make([][][]trial, 2)
	for _, rate := range []int64{100, 300, 200} {
		turns[0] = append(turns[0], []trial{{Result: &load.Result{Succeeded: rate, Elapsed: time.Second}, cpu: usage{masterRole: 10e-6}}})
		turns[1] = append(turns[1], []trial{{Result: &load.Result{Succeeded: rate / 2, Elapsed: time.Second}, cpu: usage{masterRole: 10e-6, proxyRole: 4e-6}}})
	}
	var out bytes.Buffer
	o.printThroughput(&out, []contender{{title: baselineTitle}, {title: "holdfast proxy → redis-server"}}, turns)
	for _, want := range []string{
		`redis-server alone +200 +1\.00 +100 +300 +10\.00 +1\.00`,
		`holdfast proxy → redis-server +100 +0\.50 +50 +150 +14\.00 +1\.40`,
	} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("no match of %s in\n%s", want, &out)
		}
	}
}

// A short round of what is installed, with both clients.
func TestARoundOfWhatIsInstalled(t *testing.T) {
	testkit.Long(t)
	for _, program := range []string{"redis-server", "redis-benchmark"} {
		testkit.RequireProgram(t, program)
	}
	const short = "--rounds 1 --requests 1000 --deep-requests 4000 --conns 5 --size 16 --keyspace 100 --systems redis,nutcracker,haproxy "
	for _, flags := range []string{"", "--client own", "--rate 2000 --duration 300ms"} {
		if out, err := peerbench(t, strings.Fields(short+flags)...); err != nil || !strings.Contains(out, baselineTitle) {
			t.Errorf("%q: %v\n%s", flags, err, out)
		}
	}
	if _, err := peerbench(t, "--systems", "nonesuch"); err == nil {
		t.Error("an unknown system was accepted")
	}
}
