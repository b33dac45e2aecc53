package discovery

import (
	"context"
	"encoding/json"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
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

// Each process follows the sentinels that it hears: "r" stands for Redis Sentinel, and "h" for Holdfast's.
func TestRestartsRememberTheMigration(t *testing.T) {
	type process struct{ kind, hears string }
	for name, c := range map[string]struct {
		before       []process
		followsRedis bool
	}{
		"before the migration":   {[]process{{"auto", "r"}}, true},
		"after the migration":    {[]process{{"auto", "rh"}}, false},
		"after another restart":  {[]process{{"auto", "rh"}, {"auto", "h"}}, false},
		"after the way back":     {[]process{{"auto", "rh"}, {"redis", "r"}}, true},
		"after a second attempt": {[]process{{"auto", "rh"}, {"redis", "r"}, {"auto", "rh"}}, false},
	} {
		file := filepath.Join(t.TempDir(), "file")
		synctest.Test(t, func(t *testing.T) {
			for _, p := range c.before {
				runSource(t, file, p.kind, p.hears)
			}
			if got := runSource(t, file, "auto", "r").watch.Current() != nil; got != c.followsRedis {
				t.Errorf("%s: follows Redis Sentinel is %v", name, got)
			}
		})
	}
}

// The record is out of date if the proxy has returned to Redis Sentinel in another way, as under 0.5.0.
func TestReloadKeepsFollowingRedisSentinelDespiteTheRecord(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	synctest.Test(t, func(t *testing.T) {
		runSource(t, file, "auto", "rh")
		s := sourceOfKind("auto")
		s.File = file
		s.Inherit(runSource(t, filepath.Join(t.TempDir(), "other"), "auto", "r").State())
		s.useFile(t.Context())
		if _, err := s.RedisSentinel().Hear("1", &redissentinel.Report{Master: topology.Node{Addr: "a"}}, time.Now()); err != nil {
			t.Error(err)
		}
	})
}

// runSource runs a Source until it has stored what two of its sentinels report.
func runSource(t *testing.T, file, kind, hears string) *Source {
	s := sourceOfKind(kind)
	s.File = file
	ctx, stop := context.WithCancel(t.Context())
	s.useFile(ctx)
	for _, from := range hears {
		for _, addr := range []string{"1", "2"} {
			if from == 'r' {
				_, _ = s.RedisSentinel().Hear(addr, &redissentinel.Report{Master: topology.Node{Addr: "a"}}, time.Now())
			} else {
				_ = s.group.hear(addr, reportOf("a1"))
			}
		}
	}
	time.Sleep(2 * time.Second)
	stop()
	s.watchers.Wait()
	return s
}

func sourceOfKind(kind string) *Source {
	cfg := &conf.ProxyConfig{Sentinels: []string{"1", "2", "3"}, Group: "g", SentinelKind: kind}
	return New(cfg, nil, slog.New(slog.DiscardHandler), new(topology.Watch))
}
