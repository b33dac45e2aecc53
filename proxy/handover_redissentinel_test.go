package proxy

import (
	"log/slog"
	"testing"

	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/redissentinel"
)

// While the master is down, a reload may succeed without one, but only if it keeps the group.
func TestOutageBehindRedisSentinelDoesNotExcuseAMistypedGroup(t *testing.T) {
	sentinels := []string{"s:1"}
	known := &redissentinel.State{Chosen: &redissentinel.Report{Master: topology.Node{Addr: "m:1"}}}
	for group, want := range map[string]bool{"g": true, "mistyped": false} {
		p := &Proxy{cfg: &conf.ProxyConfig{Sentinels: sentinels, Group: group}, predecessor: new(predecessor)}
		p.source = discovery.New(p.cfg, nil, slog.New(slog.DiscardHandler), &p.watch)
		p.inheritBackEnd(&welcome{Reach: new(reach), Group: discovery.State{Name: "g", Sentinels: sentinels, Redis: known}})
		if got := p.sharesOutage(); got != want {
			t.Errorf("group %s: sharesOutage is %v, want %v", group, got, want)
		}
	}
}
