package discovery

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/redissentinel"
)

// The steps are those of TestGroupChoice. In addition, "1r" is a report of group a with a high config
// epoch from a Redis Sentinel, and "=auto" is a reload with that sentinel-kind.
func TestKindsOfSentinelAreNeverCompared(t *testing.T) {
	for steps, want := range map[string]string{
		"1r 2r":                "redis",
		"1r 2r 1A0 2A0":        "redis",
		"1A0 2r 3r":            "redis",
		"1r 2r wait 3b9":       "redis",
		"1r 2r wait 3a1 1r 2r": "holdfast",
		"1r 2r =auto":          "redis",
		"1r 2r =holdfast":      "none",
		"1a1 2a1 =auto 1r 2r":  "holdfast",
		"1a1 2a1 =redis 1r 2r": "redis",
	} {
		s := sourceOfKind("auto")
		for step := range strings.FieldsSeq(steps) {
			switch {
			case step == "wait":
				s.group.endWait()
			case step[0] == '=':
				var state State
				if text, err := json.Marshal(s.State()); err != nil || json.Unmarshal(text, &state) != nil {
					t.Fatalf("%s: cannot pass the state %s on: %v", steps, text, err)
				}
				s = sourceOfKind(step[1:])
				s.Inherit(state)
			case step[1] == 'r':
				_, _ = s.RedisSentinel().Hear(step[:1], &redissentinel.Report{ConfigEpoch: 99, Master: topology.Node{Addr: "a"}}, time.Now())
			default:
				_ = s.group.hear(step[:1], reportOf(step[1:]))
			}
		}
		got := "holdfast"
		if now := s.watch.Current(); now == nil {
			got = "none"
		} else if now.RedisTerm != 0 {
			got = "redis"
		}
		if got != want {
			t.Errorf("%s: the proxy follows %s, want %s", steps, got, want)
		}
	}
}

// A migration ends with a reload. The proxy must still load the scripts that only the Redis master had.
func TestReloadsRememberThatRedisSentinelWasFollowed(t *testing.T) {
	for _, followed := range []bool{false, true} {
		s := sourceOfKind("auto")
		if followed {
			s.RedisSentinel().Inherit(redissentinel.State{Chosen: &redissentinel.Report{Master: topology.Node{Addr: "a"}}}, time.Now())
		}
		_ = s.group.hear("1", reportOf("a1"))
		_ = s.group.hear("2", reportOf("a1"))
		for range 2 {
			state := s.State()
			s = sourceOfKind("holdfast")
			s.Inherit(state)
		}
		if got := s.RedisSentinel().WasFollowed(); got != followed {
			t.Errorf("WasFollowed is %v after two reloads, want %v", got, followed)
		}
	}
}

func sourceOfKind(kind string) *Source {
	cfg := &conf.ProxyConfig{Sentinels: []string{"1", "2", "3"}, Group: "g", SentinelKind: kind}
	return New(cfg, nil, slog.New(slog.DiscardHandler), new(topology.Watch))
}
