package discovery

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/redissentinel"
)

// The nodes announce a:1 and b:1. The map is added in a reload, as an operator would do.
func TestAddressMapAppliesToEveryBackEnd(t *testing.T) {
	master, replicas := topology.Node{Addr: "a:1", Up: true}, []topology.Node{{Addr: "b:1", Up: true}}
	watched := conf.ProxyConfig{Sentinels: []string{"s:1"}, Group: "g"}
	for name, c := range map[string]struct {
		cfg  conf.ProxyConfig
		hear func(*Source)
	}{
		"fixed master": {conf.ProxyConfig{Master: "a:1", Replicas: []string{"b:1"}}, func(*Source) {}},
		"group": {watched, func(s *Source) {
			_ = s.group.hear("s:1", &topology.Topology{Group: "g", GroupID: "id", Epoch: 1, Master: master, Replicas: replicas})
		}},
		"Redis Sentinel": {watched, func(s *Source) {
			_, _ = s.RedisSentinel().Hear("s:1", &redissentinel.Report{Master: master, Replicas: replicas}, time.Now())
		}},
	} {
		log := slog.New(slog.DiscardHandler)
		old := New(&c.cfg, nil, log, new(topology.Watch))
		c.hear(old)
		c.cfg.ClusterAddressMap = strings.Fields("a=nat a:1=nat:7 a:2=nat:8 b=other")
		s := New(&c.cfg, nil, log, new(topology.Watch))
		s.Inherit(old.State())
		c.hear(s)
		now := s.watch.Current()
		if got := now.Master.Addr + " " + now.Replicas[0].Addr; got != "nat:7 other:1" {
			t.Errorf("%s: dials %s", name, got)
		}
		if got := fmt.Sprint(s.ControlAddr("nat:7", 2), " ", s.ControlAddr("other:1", 2), s.Announced("other:1")); got != "nat:8 other:2[b:1]" {
			t.Errorf("%s: the control ports and the replica's own address are %s", name, got)
		}
	}
}

func TestEndpointTypeIsReadFromClusterSlots(t *testing.T) {
	for host, want := range map[string]endpointType{
		"+127.0.0.1": {}, "+": {}, "+db": {isHostname: true}, "+?": {isHostname: true}, "$-1": {isUnknown: true},
	} {
		slots, err := resp.Parse([]byte("*1\r\n*3\r\n:0\r\n:9\r\n*2\r\n" + host + "\r\n:1\r\n"))
		if got := endpointTypeOf(slots); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", host, got, err)
		}
	}
	for addr, want := range map[string]string{"second:7": "second", "mapped:7": "first"} {
		if got := gateway(addr, []string{"first:1", "second:1"}); got != want {
			t.Errorf("a node at %s makes %s the gateway", addr, got)
		}
	}
}
