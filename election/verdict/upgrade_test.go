package verdict

import (
	"fmt"
	"testing"

	"holdfast/backend/resp"
)

func TestUpgrade(t *testing.T) {
	const newProxies = "name=g,version=0.2.0,count=3,addrs=m0:6380 m1:6380 m2:6380"
	const allNew = "0.2.0: nodes m0:7000 m1:7001 m2:7002, sentinels m0:8000 m1:8001 m2:8002, proxies m0:6380 m1:6380 m2:6380"
	sentinelsSay := func(field, value string) func(*world) {
		return func(w *world) {
			for i := range w.sentinels {
				w.sentinelInfo[i][field] = value
			}
		}
	}
	allRun := func(w *world, version string) {
		for i := range w.nodes {
			w.nodeInfo[i]["holdfast_version"] = version
		}
		sentinelsSay("holdfast_version", version)(w)
		sentinelsSay("holdfast_proxies0", "")(w)
		w.proxy.Version = version
	}
	for _, c := range []struct {
		name   string
		change func(*world)
		want   string
	}{
		{"all are new", func(*world) {}, "complete (all 9 components run 0.2.0)"},
		{"only the package is new", func(w *world) { allRun(w, "0.1.0") },
			"incomplete (no component is known to run 0.2.0; 0.1.0: nodes m0:7000 m1:7001 m2:7002, sentinels m0:8000 m1:8001 m2:8002, proxy 127.0.0.1:6380)"},
		{"the group is newer than the caller", func(w *world) { allRun(w, "0.10.0") }, "complete (all 7 components run 0.10.0)"},
		{"an old proxy that one sentinel sees", func(w *world) { w.sentinelInfo[2]["holdfast_proxies1"] = "name=g,version=0.1.0,count=1,addrs=fd00::7" },
			"incomplete (0.1.0: proxy on fd00::7; " + allNew + ")"},
		{"many old proxies", sentinelsSay("holdfast_proxies1", "name=g,version=0.1.0,count=40,addrs=a b"), "incomplete (0.1.0: proxies on a b and 38 more; " + allNew + ")"},
		{"an old proxy that only the caller sees", func(w *world) { w.proxy.Version = "0.1.0" }, "incomplete (0.1.0: proxy 127.0.0.1:6380; " + allNew + ")"},
		{"an old proxy of another group", sentinelsSay("holdfast_proxies1", "name=other,version=0.1.0,count=1,addrs=a"), "complete (all 9 components run 0.2.0)"},
		{"an old machine and a silent one", func(w *world) {
			w.nodeInfo[1]["holdfast_version"], w.sentinelInfo[1]["holdfast_version"] = "0.1.0", "0.1.0"
			w.lose(2)
		}, "incomplete (0.1.0: node m1:7001, sentinel m1:8001; 0.2.0: node m0:7000, sentinel m0:8000, proxies m0:6380 m1:6380 m2:6380; no answer from node m2:7002, sentinel s2)"},
		{"a silent machine", func(w *world) { w.lose(2) }, "unknown (no answer from node m2:7002, sentinel s2)"},
		{"a silent proxy", func(w *world) { w.proxy = Proxy{Addr: "app:6380", Err: errDown} }, "unknown (no answer from proxy app:6380)"},
		{"a silent sentinel without the list of members", func(w *world) {
			w.deadSentinels, w.edit = []int{2}, everySentinel(func(s *Sentinel) { s.Replies = nil })
		}, "unknown (no answer from sentinel of unknown id)"},
		{"a silent sentinel that is joining", func(w *world) {
			w.edit = everySentinel(func(s *Sentinel) {
				s.Replies[membersReply].Elems = append(s.Replies[membersReply].Elems, pairs("id", "s3", "role", "joining"))
			})
		}, "unknown (no answer from sentinel s3)"},
		{"a former sentinel, and one with two addresses", func(w *world) {
			w.edit = func(f *Facts) {
				f.Sentinels = append(f.Sentinels, Sentinel{Addr: "gone:1", Err: errDown}, f.Sentinels[0])
			}
		}, "complete (all 9 components run 0.2.0)"},
		{"no sentinel", func(w *world) { w.deadSentinels = []int{0, 1, 2} }, "unknown (no sentinel answers)"},
		{"no topology", func(w *world) { w.edit = func(f *Facts) { f.Topology = nil } }, "unknown (no sentinel reports the group's topology)"},
		{"all sentinels have just started", sentinelsSay("uptime_in_seconds", "0"), "unknown (the sentinels have just started, and proxies may not have connected yet)"},
		{"Redis and Valkey", func(w *world) {
			w.nodeInfo[1] = resp.Info{"holdfast_version": "", "redis_version": "7.0.15"}
			w.nodeInfo[2] = resp.Info{"holdfast_version": "", "redis_version": "7.2.4", "valkey_version": "8.1.0"}
		}, "complete (all components of Holdfast run 0.2.0; redis 7.0.15: node m1:7001; valkey 8.1.0: node m2:7002)"},
	} {
		w := machines(3)
		w.proxy = Proxy{Addr: "127.0.0.1:6380", Version: "0.2.0"}
		for i := range 3 {
			w.nodeInfo[i] = resp.Info{"holdfast_version": "0.2.0", "redis_version": "7.4.1"}
			w.sentinelInfo[i] = resp.Info{"holdfast_version": "0.2.0", "uptime_in_seconds": "9", "holdfast_proxies0": newProxies}
		}
		c.change(w)
		f := w.facts()
		f.Version = "0.2.0"
		v := Judge(f)
		if got := fmt.Sprintf("%s (%s)", v.Upgrade.State, v.Upgrade.Reason); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
		if f.Version = "9.0.0"; Judge(f).Whole != v.Whole || Judge(f).Healthy != v.Healthy {
			t.Errorf("%s: an incomplete upgrade changes a verdict", c.name)
		}
	}
}
