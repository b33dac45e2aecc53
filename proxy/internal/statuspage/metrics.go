package statuspage

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/election/verdict"
	"holdfast/proxy/internal/nodeconn"
)

var verdictDesc = prometheus.NewDesc("holdfast_proxy_verdict",
	"1 if the verdict on a Holdfast group is yes, as on the status page: serving, quorum, failover_possible or whole.", []string{"verdict"}, nil)

var backupDesc = prometheus.NewDesc("holdfast_proxy_backup_state",
	"1 for the current state of a Holdfast group's backup, as on the status page: none, starting, ok, at-risk, behind, failing, stopped or unknown.", []string{"state"}, nil)

var conditionsDesc = prometheus.NewDesc("holdfast_proxy_conditions",
	"Problems and notices of a kind, as on the status page; without a Holdfast group, only the proxy's own. The label alert is true for the kinds that raise HoldfastNotice.",
	[]string{"kind", "severity", "alert"}, nil)

// WithVerdicts returns a collector of the given metrics and of the page's verdicts.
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
	ch <- backupDesc
	ch <- conditionsDesc
	for _, d := range latencyDescs {
		ch <- d
	}
}

func (c verdictCollector) Collect(ch chan<- prometheus.Metric) {
	c.others.Collect(ch)
	if s := c.page.from.Describe(); !s.mayBeHoldfast() { // a survey of a cluster would be wasted
		collectConditions(ch, verdict.NewDigest(s.reported, time.Now()))
		collectLatency(ch, verdict.JudgeLatency(verdict.Facts{Proxies: []verdict.Proxy{s.Proxy}}))
		return
	}
	s := c.page.forScrape()
	collectConditions(ch, s.Digest)
	all := s.Verdicts
	if all == nil {
		return
	}
	collectLatency(ch, all.Latency)
	for name, v := range map[string]verdict.Verdict{"serving": all.Serving, "quorum": all.Quorum, "failover_possible": all.Failover, "whole": all.Whole} {
		value := 0.0
		if v.Holds() {
			value = 1
		}
		ch <- prometheus.MustNewConstMetric(verdictDesc, prometheus.GaugeValue, value, name)
	}
	ch <- prometheus.MustNewConstMetric(backupDesc, prometheus.GaugeValue, 1, all.Backup.State)
}

// collectConditions counts the entries of d by kind. A kind that only another release declares counts as "other".
func collectConditions(ch chan<- prometheus.Metric, d verdict.Digest) {
	for severity, entries := range map[string][]verdict.Entry{"problem": d.Problems, "notice": d.Notices} {
		other := verdict.Kind{Name: "other"}
		counts := map[verdict.Kind]float64{other: 0} // so that a healthy group has the metric too
		for _, e := range entries {
			if i := slices.IndexFunc(verdict.Kinds, func(k verdict.Kind) bool { return k.Name == e.Kind }); i >= 0 {
				counts[verdict.Kinds[i]]++
			} else {
				counts[other]++
			}
		}
		for k, n := range counts {
			ch <- prometheus.MustNewConstMetric(conditionsDesc, prometheus.GaugeValue, n, k.Name, severity, strconv.FormatBool(k.Alerts()))
		}
	}
}

// forScrape returns the snapshot for a scrape, which surveys the group like a viewer unless that is known to be slow.
func (p *Page) forScrape() *Snapshot {
	if v := p.standby.scrape(); v != nil {
		return v
	}
	return new(p.snapshot())
}

const (
	slowSurvey      = nodeconn.AskTimeout / 2
	standbyValidFor = sampleEvery + 2*nodeconn.AskTimeout // until Record has had time to replace the verdicts
	scrapersWithin  = 2 * time.Minute                     // the longest scrape interval for which Record surveys
)

// standby holds the results of the last survey if it was slow, as each is while a component does not answer.
// Scrapes then take these, and Record renews them. Otherwise every scrape would be slow during an outage, and one
// that times out loses all of the proxy's metrics.
type standby struct {
	mu                    sync.Mutex
	snapshot              *Snapshot // nil after a prompt survey
	surveyedAt, scrapedAt time.Time
}

// surveyed records the result of a survey that has just ended.
func (s *standby) surveyed(v *Snapshot, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.snapshot, s.surveyedAt = nil, time.Now()
	if took >= slowSurvey && v.Verdicts != nil {
		s.snapshot = v
	}
}

// scrape records a scrape, and returns the snapshot for it, or nil if it must survey the group itself.
func (s *standby) scrape() *Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scrapedAt = time.Now()
	if time.Since(s.surveyedAt) > standbyValidFor {
		return nil
	}
	return s.snapshot
}

// inUse reports whether scrapes depend on Record's surveys.
func (s *standby) inUse() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.snapshot != nil && time.Since(s.scrapedAt) < scrapersWithin
}
