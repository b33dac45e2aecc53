package statuspage

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/client"
	"holdfast/election/topology"
)

// fakeProxy is a proxy with three nodes, which counts the work that its page causes.
type fakeProxy struct {
	idleFor                      time.Duration
	backEnd                      string
	silent                       atomic.Bool // the nodes do not answer
	counts, queries, dials, open atomic.Int64
}

// startPage records until the test ends. The proxy gets 100 requests per second, and each node has 7 keys.
func (f *fakeProxy) startPage(t *testing.T) *Page {
	began := time.Now()
	p := New(Sources{
		Describe: func() Snapshot { return Snapshot{BackEnd: f.backEnd, Nodes: healthyNodes()} },
		IdleFor:  func() time.Duration { return f.idleFor },
		Requests: func() uint64 {
			f.counts.Add(1)
			return uint64(100 * time.Since(began).Seconds())
		},
		DialNode: func(context.Context, string) (*client.Conn, error) {
			f.dials.Add(1)
			near, far := net.Pipe()
			go f.serve(far)
			return client.New(near, client.Options{}), nil
		},
	}, new(History))
	go p.Record(t.Context())
	return p
}

func (f *fakeProxy) serve(c net.Conn) {
	f.open.Add(1)
	defer f.open.Add(-1)
	const info = "used_memory:1000\r\ndb0:keys=3\r\ndb1:keys=4\r\n"
	for {
		if _, err := c.Read(make([]byte, 100)); err != nil {
			return
		}
		f.queries.Add(1)
		if f.silent.Load() {
			continue
		}
		fmt.Fprintf(c, "$%d\r\n%s\r\n", len(info), info)
	}
}

func TestHistoryFillsWithoutViewers(t *testing.T) {
	for _, c := range []struct {
		idleFor         time.Duration
		rate            float64
		counts, queries int64
	}{{0, 100, 240, 240}, {time.Hour, 0, 0, 20}} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeProxy{idleFor: c.idleFor}
			p := f.startPage(t)
			time.Sleep(20*time.Minute + time.Second)
			all := p.history.Past().Samples
			if got := all[len(all)-1].At - all[0].At; got != window.Milliseconds() {
				t.Errorf("the history spans %d ms", got)
			}
			for _, s := range all {
				if *s.Rate != c.rate || *s.Usage != (Usage{Keys: 7, Memory: 1000}) {
					t.Fatalf("%+v: rate %v, usage %v", c, *s.Rate, s.Usage)
				}
			}
			if f.counts.Load() != c.counts || f.queries.Load() != c.queries {
				t.Errorf("%+v: %d counts and %d queries", c, f.counts.Load(), f.queries.Load())
			}
		})
	}
}

func TestViewersShareASurvey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeProxy{idleFor: time.Hour}
		p := f.startPage(t)
		for range 10 {
			p.snapshot()
		}
		if n := f.queries.Load(); n != 3 {
			t.Errorf("%d queries to 3 nodes", n)
		}
		time.Sleep(3 * sampleEvery)
		if n := f.open.Load(); n != 1 {
			t.Errorf("%d connections after the viewers have left, want only the master's", n)
		}
	})
}

// A connection that stays open would hide that no new one can be made.
func TestSurveyReconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeProxy{idleFor: time.Hour}
		p := f.startPage(t)
		for range reconnectEvery/time.Second + 1 {
			p.snapshot()
			time.Sleep(time.Second)
		}
		if n := f.dials.Load(); n != 6 {
			t.Errorf("%d connections to 3 nodes, want two to each", n)
		}
	})
}

func TestOnlyTheFirstScrapeWaitsForSilentNodes(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 15 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeProxy{idleFor: time.Hour, backEnd: "unknown"}
			p := f.startPage(t)
			f.silent.Store(true)
			p.forScrape()
			for range 20 {
				time.Sleep(interval)
				if began := time.Now(); p.forScrape().Verdicts == nil || time.Since(began) > 0 {
					t.Fatalf("every %v: a scrape has no verdicts, or took %v", interval, time.Since(began))
				}
			}
			f.silent.Store(false)
			time.Sleep(3 * sampleEvery)
			before := f.queries.Load()
			if p.forScrape(); f.queries.Load() == before {
				t.Errorf("every %v: a scrape got old verdicts although the nodes answer again", interval)
			}
		})
	}
}

func TestChangesOfMaster(t *testing.T) {
	var h History
	for i, addr := range []string{"a", "", "a", "", "b", "b"} {
		h.NoteMasters([]*topology.Topology{nil, {Phase: topology.Stable, Master: topology.Node{Addr: addr}}}, time.UnixMilli(int64(i)))
	}
	if got := h.Past().Changes; !slices.Equal(got, []Change{{4, "a", "b"}}) {
		t.Errorf("got %v", got)
	}
}

func TestAssetsAreSelfContained(t *testing.T) {
	routes := New(Sources{}, nil).Routes()
	reference := regexp.MustCompile(`(?:src=|<link .*href=|^import .* from )"([^"]+)"`)
	for pattern, serve := range routes {
		if path.Ext(pattern) == ".json" {
			continue
		}
		reply := httptest.NewRecorder()
		serve(reply, httptest.NewRequest("GET", strings.TrimSuffix(pattern, "{$}"), nil))
		if reply.Code != 200 || reply.Header().Get("Content-Security-Policy") != "default-src 'self'" {
			t.Errorf("%s: status %d, header %v", pattern, reply.Code, reply.Header())
		}
		for line := range strings.Lines(reply.Body.String()) {
			if m := reference.FindStringSubmatch(line); m != nil && routes[path.Join("/assets", strings.TrimPrefix(m[1], "assets/"))] == nil {
				t.Errorf("%s needs %s, which the proxy does not serve", pattern, m[1])
			}
		}
	}
}
