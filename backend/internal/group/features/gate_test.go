package features

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

type replicas struct {
	older   string
	refused bool
}

func (r *replicas) Older() string                            { return r.older }
func (r *replicas) RequireLevel(level protocol.FeatureLevel) { r.refused = level > protocol.BaseLevel }

func master(managed bool) (*Gate, *replicas) {
	st, r := new(role.Snapshot), new(replicas)
	st.Store(&role.State{Kind: role.Master, Managed: managed})
	return New(st, r), r
}

func TestFirstUseWaitsForSentinels(t *testing.T) {
	for name, c := range map[string]struct {
		then    func(*Gate)
		refusal string
		took    time.Duration
	}{
		"commit":       {func(g *Gate) { g.Learn(protocol.GroupFeatures{Level: 1}) }, "", 0},
		"obstacle":     {func(g *Gate) { g.Learn(protocol.GroupFeatures{Obstacle: "old node"}) }, "old node", 0},
		"older leader": {(*Gate).NoteOlderLeader, olderLeader, 0},
		"failover":     {func(g *Gate) { _ = g.BeginOrder(protocol.Seal) }, "TRYAGAIN", 0},
		"silence":      {func(*Gate) {}, "TRYAGAIN", commitWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, r := master(true)
			began, first := time.Now(), make(chan error)
			go func() { first <- g.Allow() }()
			synctest.Wait()
			if g.Report().Wanted != 1 || g.BeginOrder(protocol.Holders) == nil {
				t.Errorf("%s: the command does not wait: %+v", name, g.Report())
			}
			c.then(g)
			for _, err := range []error{<-first, g.Allow()} {
				if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) || r.refused != (err == nil) {
					t.Errorf("%s: %v; older replicas refused: %v", name, err, r.refused)
				}
			}
			if took := time.Since(began); took != c.took {
				t.Errorf("%s: two commands waited for %v", name, took)
			}
		})
	}
}

func TestWithoutSentinels(t *testing.T) {
	g, r := master(false)
	r.older = "old:1"
	if err := g.Allow(); err == nil || !strings.Contains(err.Error(), "old:1") || r.refused || g.RedisVersion() != conf.RedisVersion {
		t.Errorf("with an older replica: %v, %+v, %s", err, r, g.RedisVersion())
	}
	r.older = ""
	if err := g.Allow(); err != nil || !r.refused || g.RedisVersion() != conf.NewestRedisVersion {
		t.Errorf("without it: %v, %+v, %s", err, r, g.RedisVersion())
	}
	if g.Observe(false); r.refused {
		t.Error("older replicas are refused, though no field expires")
	}
	if g.NoteUse(); !r.refused {
		t.Error("older replicas would get an imported command")
	}
}

func TestNewerForm(t *testing.T) {
	for request, want := range map[string]bool{
		"SET ifeq ifeq PXAT 1": false, "SET k v IFEQ w": true, "BITOP OR a b": false, "BITOP DIFF a b c": true,
		"XADD s 1-1 acked 1": false, "XADD s NOMKSTREAM MINID = 1-1 DELREF 2-1 f v": true, "XTRIM s MAXLEN 1": false,
		"XTRIM s MAXLEN 1 ACKED": true, "HSET h f v": false, "HSETEX h KEEPTTL FIELDS 1 f v": true,
		"RESTORE k 0 v\x07\x00checksum": false, "RESTORE k 0 v\x0e\x00checksum": true, "RESTORE k 0 short": false,
		"RESTORE-ASKING k 0 v\x50\x00checksum": true, "FUNCTION RESTORE f\x0e\x00checksum": true, "FUNCTION RESTORE f\x07\x00checksum": false,
	} {
		args := bytes.Fields([]byte(request))
		if newer := NewerForm(command.Find(args)); (newer != nil && newer(args)) != want {
			t.Errorf("%s: newer should be %v", request, want)
		}
	}
}

func TestRulesInMixedGroup(t *testing.T) {
	for rules, newer := range map[string]bool{"on >hexpire ~httl +@hash -get": false, "+@all -HEXPIRE": true, "(~a +delex)": true,
		"+httl|key": true, "+select|0": false, "+client|capa": true, "+client|id": false} {
		g, r := master(true)
		if err := g.AllowRules(rules); err != nil {
			t.Errorf("%s: %v", rules, err)
		}
		r.older = "old:1"
		if err := g.AllowRules(rules); (err != nil) != newer {
			t.Errorf("%s with an older replica: %v", rules, err)
		}
	}
}

func TestRulesWaitForTheirRelease(t *testing.T) {
	for rules, gated := range map[string]bool{"+@holdfast-proxy": true, "(-@HOLDFAST-PROXY)": true, "-holdfast|tokens": true, "+@holdfast ~@holdfast-proxy": false} {
		for level := range protocol.Release030Level + 1 {
			g, _ := master(true)
			g.Learn(protocol.GroupFeatures{Level: level})
			if err := g.AllowRules(rules); (err != nil) != (gated && level < protocol.Release030Level) {
				t.Errorf("%s at level %d: %v", rules, level, err)
			}
		}
	}
}
