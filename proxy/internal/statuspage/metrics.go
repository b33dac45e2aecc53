package statuspage

import (
	"github.com/prometheus/client_golang/prometheus"

	"holdfast/election/verdict"
)

var verdictDesc = prometheus.NewDesc("holdfast_proxy_verdict",
	"1 if the verdict on a Holdfast group is yes, as on the status page: serving, quorum, failover_possible or whole.", []string{"verdict"}, nil)

// WithVerdicts returns a collector of the given metrics and of the page's verdicts. A scrape counts as a viewer.
func (p *Page) WithVerdicts(others prometheus.Collector) prometheus.Collector {
	return verdictCollector{p, others}
}

type verdictCollector struct {
	page   *Page
	others prometheus.Collector
}

func (c verdictCollector) Describe(ch chan<- *prometheus.Desc) {
	c.others.Describe(ch)
	ch <- verdictDesc
}

func (c verdictCollector) Collect(ch chan<- prometheus.Metric) {
	c.others.Collect(ch)
	if s := c.page.from.Describe(); !s.mayBeHoldfast() { // a survey of a cluster would be wasted
		return
	}
	all := c.page.snapshot().Verdicts
	if all == nil {
		return
	}
	for name, v := range map[string]verdict.Verdict{"serving": all.Serving, "quorum": all.Quorum, "failover_possible": all.Failover, "whole": all.Whole} {
		value := 0.0
		if v.Holds() {
			value = 1
		}
		ch <- prometheus.MustNewConstMetric(verdictDesc, prometheus.GaugeValue, value, name)
	}
}
