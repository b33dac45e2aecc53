package operations

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/exporter"
	"holdfast/cmd/internal/testonly/docpage"
)

// monitoringDir has the files for Prometheus and Grafana.
const monitoringDir = harness.Root + "/conf/prometheus"

// promtool runs Prometheus's tool, which Debian's package prometheus has.
func promtool(t *testing.T, in io.Reader, args ...string) {
	t.Helper()
	path := testkit.RequireProgram(t, "promtool")
	cmd := exec.Command(path, args...)
	cmd.Dir, cmd.Stdin = monitoringDir, in
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestAlertRules(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	promtool(t, nil, "check", "config", "prometheus.yml")
	promtool(t, nil, "test", "rules", "alerts_test.yml")
}

// metricName finds the metrics that a query uses.
var metricName = regexp.MustCompile(`\b(holdfast|process|go)_[a-z0-9_]+`)

// The alerts and the dashboard use only metrics that a running group has, and those are named and described as
// Prometheus recommends. docs/reference/metrics.md lists all of them.
func TestMetricsThatAreUsedExist(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--backup-url file://"+t.TempDir()+
		fmt.Sprintf(" --proxy.tls-port %d --tls-cert-file %s --tls-key-file %[2]s --tls-auth-clients no", freeport.Port(t), selfsigned.File(t, "proxy")))
	c.AwaitHealthy()
	awaitOutput(c, 0, "backup: ok (age 0s, last snapshot ", "status", "--dir", c.Opts.Dir)
	var scraped strings.Builder
	s := c.State()
	for _, part := range []string{c.AdminOf(s.Nodes[0]), c.AdminOf(c.Master()), c.AdminOf(s.Sentinels[0]), harness.Local(c.Opts.AdminPort)} {
		text := harness.MustGet(t, "http://"+part+"/metrics")
		t.Run("promtool", func(t *testing.T) {
			promtool(t, strings.NewReader(withoutReleased(text)), "check", "metrics")
		})
		scraped.WriteString(text)
	}
	var machine exporter.Exporter
	machine.SetSource("node", c.AdminOf(c.Master()))
	machine.SetSource("sentinel", c.AdminOf(s.Sentinels[0]))
	addr := freeport.Addr(t)
	if err := machine.Listen(addr); err != nil {
		t.Fatal(err)
	}
	defer machine.Listen("")
	merged := harness.MustGet(t, "http://"+addr+"/metrics")
	t.Run("promtool", func(t *testing.T) { promtool(t, strings.NewReader(merged), "check", "metrics") })
	scraped.WriteString(regexp.MustCompile(`(.*holdfast_component_up.*\n)+`).FindString(merged))
	docpage.Check(t, "reference/metrics.md", metricsReference(scraped.String()))
	have := map[string]bool{}
	for line := range strings.Lines(scraped.String()) {
		have[metricName.FindString(line)] = true
	}
	files, err := filepath.Glob(filepath.Join(monitoringDir, "*.*"))
	if err != nil || len(files) < 3 {
		t.Fatalf("%v, %v", files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range metricName.FindAllString(string(text), -1) {
			if !have[name] {
				t.Errorf("%s uses %s, which no part has", filepath.Base(file), name)
				have[name] = true // once is enough
			}
		}
	}
}

// withoutReleased leaves out the proxy's own metrics. They keep their names, whatever is recommended.
func withoutReleased(metrics string) string {
	var rest strings.Builder
	for line := range strings.Lines(metrics) {
		if !strings.Contains(line, "holdfast_proxy_") {
			rest.WriteString(line)
		}
	}
	return rest.String()
}

// The dashboard is JSON, and Prometheus understands each of its queries.
func TestDashboardQueries(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	raw, err := os.ReadFile(filepath.Join(monitoringDir, "dashboard.json"))
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(raw, &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$__rate_interval", "1m", "$group", "mymaster")
	var rules strings.Builder
	rules.WriteString("groups:\n- name: dashboard\n  rules:\n")
	for _, p := range dashboard.Panels {
		for i, query := range p.Targets {
			fmt.Fprintf(&rules, "  - {record: panel, labels: {panel: %q}, expr: %q}\n", fmt.Sprint(p.Title, i), variables.Replace(query.Expr))
		}
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	harness.WriteFile(t, file, rules.String())
	promtool(t, nil, "check", "rules", file)
}
