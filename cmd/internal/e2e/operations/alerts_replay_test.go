package operations

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/view"
)

// Alerts wait for minutes or hours. So the test scrapes the processes before and during a condition, and has promtool
// evaluate the rules on a timeline that repeats each scrape. No value is made up, except that these two kinds follow
// the timeline's clock:
//
//   - A timestamp keeps its distance from the moment of the second scrape.
//   - An age that has reached 2 seconds keeps growing.
var ages = regexp.MustCompile(`^holdfast_\w+_(age|lag|leaderless)_seconds\{`)

const (
	samplesBefore, samplesDuring = 5, 12
	usualCondition               = samplesDuring * time.Minute
	scrapeTimeout                = 3 * time.Second
)

// pastEvents are the alerts that outlast their condition. They may fire in all later steps of a story.
var pastEvents = []string{"Failover", "PossibleLoss", "SentinelsElect", "BackupGap"}

// samples are the values of one scrape of all targets, by series.
type samples map[string]float64

// term returns the highest raft term.
func (all samples) term() (highest float64) {
	for series, value := range all {
		if strings.HasPrefix(series, "holdfast_sentinel_raft_term{") {
			highest = max(highest, value)
		}
	}
	return highest
}

// alertRules returns the text of each rule, by the alert's name without its prefix.
func alertRules(t *testing.T) map[string]string {
	text, err := os.ReadFile(filepath.Join(monitoringDir, "alerts.yml"))
	if err != nil {
		t.Fatal(err)
	}
	rules := map[string]string{}
	for _, rule := range strings.Split(string(text), "- alert: ")[1:] {
		name, rest, _ := strings.Cut(rule, "\n")
		rules[strings.TrimPrefix(name, "Holdfast")] = rest
	}
	return rules
}

// scrape returns what Prometheus would store for a target.
func scrape(job, addr string) samples {
	target := fmt.Sprintf(`{job="holdfast-%s",instance=%q`, job, addr)
	all := samples{"up" + target + "}": 0}
	request, _ := http.NewRequest(http.MethodGet, "http://"+addr+"/metrics", nil)
	request.Header.Set("X-Prometheus-Scrape-Timeout-Seconds", fmt.Sprint(scrapeTimeout.Seconds()))
	reply, err := (&http.Client{Timeout: scrapeTimeout}).Do(request)
	if err != nil {
		return all
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		return all
	}
	all["up"+target+"}"] = 1
	for line := range strings.Lines(string(text)) {
		if i := strings.LastIndexByte(line, ' '); strings.HasPrefix(line, "holdfast_") {
			name, labels, _ := strings.Cut(line[:i], "{")
			all[name+target+","+cmp.Or(labels, "}")], _ = strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
		}
	}
	return all
}

// scrapeAll scrapes the scene in each way that prometheus.yml offers: by "machine" and by "component".
func (s *scene) scrapeAll() map[string]samples {
	ways := map[string]samples{}
	addrs := slices.DeleteFunc(slices.Collect(maps.Keys(s.jobs)), func(addr string) bool { return slices.Contains(s.vanished, s.jobs[addr]) })
	for i, one := range view.All(addrs, func(addr string) samples { return scrape(s.jobs[addr], addr) }) {
		way := "component"
		if s.jobs[addrs[i]] == "machine" {
			way = "machine"
		}
		maps.Copy(one, ways[way])
		ways[way] = one
	}
	return ways
}

// awaitAlerts waits until the step's alerts fire, whichever way the scene is scraped. It returns those scrapes.
func (s *scene) awaitAlerts(step alertStep) (scraped map[string]samples) {
	fires := strings.Fields(step.fires)
	allowed := slices.Concat(fires, strings.Fields(step.also), s.past)
	began, pause := time.Now(), 200
	harness.Await(s.t, 45*time.Second, step.name+": ["+step.fires+"] fire", func() error {
		harness.Sleep(pause) // promtool takes too much CPU time to run at every poll
		pause = 1000
		scraped = s.scrapeAll()
		for way, during := range scraped {
			firing := s.evaluate(s.healthy[way], during)
			if before := s.healthy[way]; before != nil && during.term()-before.term() > 5 { // an overloaded host causes real elections
				allowed = append(allowed, "SentinelsElect")
			}
			if slices.ContainsFunc(fires, func(a string) bool { return !slices.Contains(firing, a) }) ||
				slices.ContainsFunc(firing, func(a string) bool { return !slices.Contains(allowed, a) }) {
				return fmt.Errorf("with a target for each %s, %v fire", way, firing)
			}
		}
		return nil
	})
	s.t.Logf("%s: [%s] after %v", step.name, step.fires, time.Since(began).Round(time.Millisecond))
	for _, name := range fires {
		if slices.Contains(pastEvents, name) {
			s.past = append(s.past, name)
		}
	}
	return scraped
}

var (
	firingAlert  = regexp.MustCompile(`alertname="Holdfast(\w+)"[^}]*`)
	summaryLabel = regexp.MustCompile(`{{ \$labels\.(\w+) }}`)
)

// evaluate returns the alerts that fire at any time while the condition lasts.
func (s *scene) evaluate(before, during samples) (firing []string) {
	rules, lasts := alertRules(s.t), cmp.Or(s.lasts, usualCondition)
	stride := lasts / samplesDuring
	file, err := filepath.Abs(filepath.Join(monitoringDir, "alerts.yml"))
	s.must(err)
	test := fmt.Sprintf("rule_files: [%q]\nevaluation_interval: %s\ntests:\n- interval: %[2]s\n  input_series:\n%s", file, stride,
		timeline(before, during, stride, metricName.FindAllString(fmt.Sprint(rules), -1)))
	// promtool prints the result only if it is not the expected one, which here is empty.
	test += fmt.Sprintf("  promql_expr_test:\n  - {expr: 'max_over_time(ALERTS{alertstate=\"firing\"}[%s])', eval_time: %s}\n", lasts, (samplesBefore+samplesDuring)*stride)
	cmd := exec.Command(testkit.RequireProgram(s.t, "promtool"), "test", "rules", filepath.Join(s.t.TempDir(), "test.yml"))
	s.must(os.WriteFile(cmd.Args[3], []byte(test), 0o600))
	cmd.Env = append(os.Environ(), "GOGC=800", "GOMAXPROCS=1") // saves CPU time
	out, err := cmd.CombinedOutput()
	for _, alert := range firingAlert.FindAllStringSubmatch(string(out), -1) {
		firing = append(firing, alert[1])
		for _, label := range summaryLabel.FindAllStringSubmatch(rules[alert[1]], -1) {
			if !strings.Contains(alert[0], " "+label[1]+"=") {
				s.t.Fatalf("the summary needs the label %s, which the alert lacks: %s", label[1], alert[0])
			}
		}
	}
	if err != nil && firing == nil {
		s.t.Fatalf("promtool: %v\n%s", err, out)
	}
	return slices.Compact(slices.Sorted(slices.Values(firing)))
}

// timeline returns the input series for promtool, of the metrics in used.
func timeline(before, during samples, stride time.Duration, used []string) string {
	if before == nil {
		before = during
	}
	all := maps.Clone(before)
	maps.Copy(all, during)
	shift := float64(time.Now().Unix()) - samplesBefore*stride.Seconds()
	var text strings.Builder
	for series := range all {
		name, _, _ := strings.Cut(series, "{")
		if name != "up" && !slices.Contains(used, name) {
			continue
		}
		repeat := func(scraped samples, times int) string {
			value, ok := scraped[series]
			var growth float64
			switch {
			case !ok:
				return strings.Repeat("stale ", times)
			case strings.HasSuffix(name, "_timestamp_seconds"):
				value -= shift
			case ages.MatchString(series) && value >= 2:
				growth = stride.Seconds()
			}
			return fmt.Sprintf("%f+%fx%d ", value, growth, times-1)
		}
		fmt.Fprintf(&text, "  - {series: %q, values: %q}\n", series, strings.TrimSpace(repeat(before, samplesBefore)+repeat(during, samplesDuring+1)))
	}
	return text.String()
}
