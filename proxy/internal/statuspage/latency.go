package statuspage

import (
	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/protocol"
	"holdfast/election/verdict"
)

func latencyDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("holdfast_proxy_latency_"+name, help, []string{"stage", "node"}, nil)
}

var latencyDescs = [...]*prometheus.Desc{
	latencyDesc("mean_seconds", "Mean time of a stage in the last minute: client (the whole wait), proxy, held, network, command, confirmation or disk."),
	latencyDesc("max_seconds", "Longest time of that stage in the last minute."),
	latencyDesc("slow_ratio", "Share of that stage's samples in the last minute that took over 10 ms."),
}

func collectLatency(ch chan<- prometheus.Metric, l verdict.Latency) {
	sent := map[[2]string]bool{} // a node that is listed twice would fail the whole scrape
	for _, s := range l.Stages {
		labels := [2]string{string(s.Stage), s.At}
		if s.Stage == protocol.StageNetwork {
			labels[1] = s.Subject
		}
		for i, value := range [...]float64{s.MeanMS / 1000, s.MaxMS / 1000, float64(s.Slow) / float64(s.Samples)} {
			if m, err := prometheus.NewConstMetric(latencyDescs[i], prometheus.GaugeValue, value, labels[:]...); err == nil && !sent[labels] {
				ch <- m
			}
		}
		sent[labels] = true
	}
}
