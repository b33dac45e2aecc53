package admin

import (
	"runtime"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/netio"
	"holdfast/conf"
)

// Collect adapts a function to prometheus.Collector. The set of metrics may vary between scrapes, for example
// with the groups that a sentinel monitors.
type Collect func(m Metrics)

// Describe implements prometheus.Collector. It names no metrics, because they may change.
func (c Collect) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collect) Collect(ch chan<- prometheus.Metric) { c(ch) }

// Metrics takes the metrics of one scrape.
type Metrics chan<- prometheus.Metric

// Desc describes a metric.
func Desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Counter writes a value that only grows.
func (m Metrics) Counter(d *prometheus.Desc, v float64, labels ...string) {
	m <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labels...)
}

// Gauge writes a value that may also fall.
func (m Metrics) Gauge(d *prometheus.Desc, v float64, labels ...string) {
	m <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

// Flag reports a boolean as a gauge: 1 for true and 0 for false.
func (m Metrics) Flag(d *prometheus.Desc, v bool, labels ...string) {
	if v {
		m.Gauge(d, 1, labels...)
	} else {
		m.Gauge(d, 0, labels...)
	}
}

var (
	expiryDesc = Desc("holdfast_tls_certificate_expiry_timestamp_seconds",
		"When a loaded certificate expires. The use is server, client, ca, group-ca, previous-ca, application, or issued for one that renews itself.", "use", "file", "subject")
	lifetimeDesc = Desc("holdfast_tls_certificate_lifetime_seconds", "The whole time for which a loaded certificate is valid.", "use", "file", "subject")
)

// Certificates writes when the certificates of a component expire.
func (m Metrics) Certificates(v *netio.TLSInventory) {
	for _, c := range v.List() {
		labels := []string{c.Use, strings.ToValidUTF8(c.File, "?"), strings.ToValidUTF8(c.Subject.String(), "?")}
		m.Gauge(expiryDesc, float64(c.NotAfter.Unix()), labels...)
		m.Gauge(lifetimeDesc, float64(c.NotAfter.Unix()-c.NotBefore.Unix()), labels...)
	}
}

var buildDesc = Desc("holdfast_build_info", "Always 1. The labels identify the component and its build.", "part", "version", "go_version")

func buildInfo(part string) Collect {
	return func(m Metrics) { m.Gauge(buildDesc, 1, part, conf.Version, runtime.Version()) }
}
