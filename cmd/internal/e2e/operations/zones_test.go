package operations

import (
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/view"
)

var allZones = flag.Bool("zones.all", false, "kill every zone of 2+2+1 and 2+2+2, with the default write-acks and with 1")

// Under load, the loss of a zone and a rolling update lose nothing and need no operator.
func TestLossOfAZone(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	runs := []string{"aabbc --write-acks 1"}
	if *allZones {
		runs = append(runs, "aabbc", "aabbcc --write-acks 1", "aabbcc")
	}
	for _, run := range runs {
		t.Run(run, func(t *testing.T) {
			words := strings.Fields(run)
			s := &scene{t: t, zones: words[0]}
			s.serve(len(s.zones), words[1:]...)
			s.detectFailures()
			s.loseZone(s.master().zone)
			if *allZones {
				for _, zone := range []string{"a", "b", "c"} {
					s.moveMasterTo(zone)
					s.loseZone(zone)
					s.loseZone(zone) // now without the master
				}
			}
			zone := s.master().zone
			for _, m := range s.machines {
				if *allZones || m.zone == zone {
					s.underLoad("restart of "+m.host, []*servedMachine{m}, m.update)
				}
			}
			s.awaitWhole()
		})
	}
}

// loseZone kills the machines of a zone under load, and starts them again when the writes have been checked.
func (s *scene) loseZone(zone string) {
	lost := slices.DeleteFunc(slices.Clone(s.machines), func(m *servedMachine) bool { return m.zone != zone })
	s.underLoad(fmt.Sprintf("loss of %s, master in %s", zone, s.master().zone), lost, func() {
		for _, m := range lost {
			m.signal("node", syscall.SIGSTOP) // so that the second node does not outlive the first
		}
		for _, m := range lost {
			m.lose()
		}
	})
	for _, m := range lost {
		s.machines = append(s.machines, m)
		m.start()
	}
	s.awaitWhole()
}

func (s *scene) moveMasterTo(zone string) {
	to := s.machines[slices.IndexFunc(s.machines, func(m *servedMachine) bool { return m.zone == zone })]
	s.do(to, "node", "CONFIG", "SET", "replica-priority", "1")
	s.await("the master is in zone "+zone, func() bool {
		old := s.master()
		if old.zone != zone {
			harness.Do(s.t, 10*time.Second, old.addr("sentinel"), "SENTINEL", "FAILOVER", "mymaster")
		}
		return old.zone == zone
	})
	s.do(to, "node", "CONFIG", "SET", "replica-priority", "100")
	s.awaitWhole()
}

// update restarts the machine, and waits only for what a StatefulSet waits for.
func (m *servedMachine) update() {
	m.process.Stop(m.t.Context(), time.Minute)
	m.start()
	m.awaitReady()
}

func (m *servedMachine) awaitReady() {
	for _, port := range []int{9131, 9141} {
		m.await(m.at(port)+" is ready", func() bool {
			_, err := harness.Get("http://" + m.at(port) + "/readyz")
			return err == nil
		})
	}
}

// underLoad runs event while clients use the endpoints of all machines but the victims, and audits their writes.
func (s *scene) underLoad(what string, victims []*servedMachine, event func()) {
	o := load.VerifiedOptions{Clients: 6, Reads: 0.3, Interval: 5 * time.Millisecond}
	for _, m := range s.machines {
		if !slices.Contains(victims, m) {
			o.Addrs = append(o.Addrs, m.addr("proxy"))
		}
	}
	harness.UnderLoad(s.t, what, o, 50, event)
	if s.master().metric("holdfast_sentinel_possible_losses_total") > 0 {
		s.t.Fatalf("%s: the sentinels report a possible loss", what)
	}
}

// awaitStatus waits until the output of `holdfast status` matches all the patterns.
func (m *servedMachine) awaitStatus(patterns ...string) {
	m.t.Helper()
	harness.Await(m.t, 20*time.Second, "the status", func() error {
		out, _, _ := harness.Execute(m.t, time.Minute, "status", "--dir", filepath.Join(m.dir, "data"))
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(out) {
				harness.Sleep(200)
				return fmt.Errorf("%q is not in\n%s", pattern, out)
			}
		}
		return nil
	})
}

// checkNearest starts a proxy in a zone, and delays its link to one node. It waits until want, or any other node if
// that is nil, answers 20 reads in a row, of which crossings must count as leaving the zone.
func (s *scene) checkNearest(zone string, delayed, want *servedMachine, crossings float64) {
	s.t.Helper()
	relay, port, admin := harness.StartRelay(s.t, delayed.addr("node")), freeport.Port(s.t), freeport.Addr(s.t)
	harness.Relays{relay}.SetDelay(harness.Delay{Replies: 5 * time.Millisecond})
	proxy := harness.NewService(s.t, "proxy", s.t.TempDir(), port, "sentinels "+delayed.addr("sentinel"), "group mymaster", "admin "+admin,
		"address-map "+delayed.addr("node")+"="+relay.Addr, "read-policy nearest", "consistency fresh", "availability-zone "+zone)
	proxy.Start(s.t)
	defer proxy.Kill()
	counters := func() (reads, crossed float64) {
		for series, value := range scrape("proxy", admin) {
			if strings.HasPrefix(series, "holdfast_proxy_cross_zone_reads_total") {
				crossed = value
			}
		}
		for _, m := range s.machines {
			if m == want || want == nil && m != delayed {
				reads += float64(resp.ParseInfo(harness.MustDo(s.t, m.addr("node"), "INFO", "commandstats")).Sub("cmdstat_get").Int("calls"))
			}
		}
		return reads, crossed
	}
	s.await("the nearest node answers in zone "+zone, func() bool {
		reads, crossed := counters()
		for range 20 {
			harness.Do(s.t, 5*time.Second, harness.Local(port), "GET", "key")
		}
		readsNow, crossedNow := counters()
		return readsNow-reads == 20 && crossedNow-crossed == crossings
	})
}

// The components report their zones, and the sentinels follow a zone that changes.
func TestZonesInStatus(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := &scene{t: t, zones: "aab"}
	s.serve(3)
	master, spare, outside := s.machines[0], s.machines[1], s.machines[2]
	for _, component := range []string{"node", "sentinel", "proxy"} {
		reply, _ := harness.Do(t, 5*time.Second, outside.addr(component), "HELLO")
		hello, info := harness.Joined(reply), harness.MustDo(t, outside.addr(component), "INFO", "server")
		if !strings.HasSuffix(hello, "availability_zone b") || !strings.Contains(info, "io_threads_active:0\r\navailability_zone:b\r\n") || strings.Count(info, "availability_zone") != 1 {
			t.Errorf("%s: %s\n%s", component, hello, info)
		}
	}
	holds := func(m *servedMachine) bool {
		return resp.ParseInfo(harness.MustDo(t, m.addr("node"), "INFO", "replication"))["holdfast_holder"] == "1"
	}
	if spare.awaitReady(); holds(spare) {
		t.Error("the replica in the master's zone is a holder")
	}
	s.do(master, "sentinel", "SENTINEL", "SET", "mymaster", "write-acks-policy", "strict")
	master.awaitStatus(`KEYS +ZONE +VERSION\n`, `TERM +ZONE +VERSION\n`, outside.addr("node")+`.* b +[\d.]+\n`, "the zone a has 2 of 3 sentinels", "whole: no .*outside the master's zone")
	if _, complaint, _ := harness.Execute(t, time.Minute, "remove", "--dir", filepath.Join(master.dir, "data"), outside.host); !strings.Contains(complaint, "one zone") {
		t.Errorf("the removal of the second zone: %s", complaint)
	}
	s.checkNearest("b", outside, outside, 0) // the zone comes before the distance
	s.checkNearest("a", master, spare, 0)
	s.checkNearest("a", spare, master, 0)
	s.checkNearest("c", master, nil, 20)
	for _, bad := range []string{"z\xfcrich", "a\r\nrole:master", strings.Repeat("a", 129)} {
		if _, err := harness.Do(t, 5*time.Second, spare.addr("node"), "CONFIG", "SET", "availability-zone", bad); err == nil {
			t.Errorf("the zone %q is accepted", bad)
		}
	}
	s.do(spare, "node", "CONFIG", "SET", "availability-zone", "c, d")
	s.await("a holder in its new zone", func() bool { return holds(spare) })
	if zones := view.AskSentinel(t.Context(), master.addr("sentinel")).NodeZones("mymaster"); len(zones) != 3 {
		t.Errorf("the sentinel lists the zones %q", zones)
	}
	s.do(spare, "node", "CONFIG", "SET", "availability-zone", "")
	s.await("no holder without a zone", func() bool { return !holds(spare) })
	s.do(master, "sentinel", "SENTINEL", "SET", "mymaster", "write-acks-policy", "degrade")
	s.do(master, "sentinel", "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "600000") // longer than the clients wait
	// The leader stops with that machine, and the next one does not know that the node has shut down cleanly.
	s.await("the other zone's sentinel leads", func() bool {
		harness.Do(t, 5*time.Second, s.find("holdfast_sentinel_leader").addr("sentinel"), "HOLDFAST", "LEAD", "TRANSFER", outside.host)
		return outside.metric("holdfast_sentinel_leader") == 1
	})
	s.underLoad("restart of the other zone", []*servedMachine{outside}, func() { outside.process.Stop(t.Context(), time.Minute) })
	master.awaitStatus(`problem \(zone-degraded\)`, "write-acks 1\n", "set availability-zone on "+spare.addr("node"), outside.addr("node")+`.*stopped.* b +–\n`)
	if !strings.Contains(master.process.Out.String(), "+zone-degraded master mymaster") {
		t.Error("+zone-degraded is not in the log")
	}
}
