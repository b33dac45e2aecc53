package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A proxy that is gone is named until it returns, its machine is removed, or an operator resets the list.
func TestGoneProxiesAreNamed(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := &scene{t: t}
	s.serve(3)
	own, lost := s.master(), s.replicas()[0]
	ask := func(args ...string) {
		s.await(fmt.Sprint(args), func() bool {
			_, err := harness.Do(t, time.Minute, own.addr("sentinel"), args...)
			return err == nil
		})
	}
	allList := func(listed, up int) bool {
		return !slices.ContainsFunc(s.machines, func(m *servedMachine) bool {
			const name = "holdfast_sentinel_proxy_up"
			return strings.Count(fmt.Sprint(scrape("sentinel", m.at(9141))), name) != listed || m.metric(name) != float64(up)
		})
	}
	awaitList := func(listed, up int) {
		t.Helper()
		s.await(fmt.Sprintf("each sentinel lists %d proxies, and hears %d", listed, up), func() bool { return allList(listed, up) })
	}
	extra := harness.NewService(t, "proxy", t.TempDir(), freeport.Port(t), "sentinels "+lost.addr("sentinel"), "group mymaster")
	extra.Start(t)
	awaitList(4, 4)
	harness.Await(t, 20*time.Second, "the proxy stores the other sentinels", func() error {
		return harness.CheckContains(filepath.Join(extra.Dir(), extra.Name+".sentinels"), own.addr("sentinel"))
	})
	extra.Kill()
	own.awaitStatus("whole: yes", `notice \(proxy-gone\)`)

	s.crash("proxy", lost)
	gone, notWhole := "proxy "+lost.addr("proxy")+" .gone since", "whole: no .no sentinel hears the proxy of the machine "+lost.host
	s.killLeader()
	own.awaitStatus(notWhole, `notice \(proxy-gone\).*`+gone+".*SENTINEL RESET mymaster")
	s.await("the status page names it", func() bool {
		return strings.Contains(harness.MustGet(t, "http://"+own.at(9121)+"/live.json"), lost.addr("proxy")+" (gone since")
	})
	if v, err := harness.Do(t, time.Minute, own.addr("sentinel"), "SENTINEL", "MASTER", "mymaster"); v.Pairs()["feature-level"].Text != "0" {
		t.Fatalf("the feature level is %q; %v", v.Pairs()["feature-level"].Text, err)
	}

	s.await("only the standalone proxy is forgotten", func() bool { // at this level, an election may undo one command
		ask("SENTINEL", "RESET", "mymaster")
		return allList(3, 2)
	})

	awaitRecord(s, "gone_at")
	for _, m := range s.machines {
		m.signal("sentinel", syscall.SIGKILL)
	}
	own.awaitStatus(notWhole, gone)

	lost.lose()
	extra.Start(t)
	s.await("the proxy serves without its configured sentinel", func() bool {
		_, err := harness.Do(t, time.Minute, harness.Local(extra.Port), "SET", "key", "value")
		return err == nil
	})
	awaitList(4, 3)
	own.awaitStatus(lost.host + ` has been down since .*\. The group serves; another loss would stop it`)
	ask("SENTINEL", "RAFT", "REMOVE", lost.host)
	awaitList(3, 3)

	extra.Kill()
	s.detectFailures() // SENTINEL RESET waits until the lost node is marked down
	s.await("the proxy is forgotten", func() bool {
		ask("SENTINEL", "RESET", "mymaster")
		return allList(2, 2)
	})
}

// A machine that gets the group's TLS takes plain connections for as long as a proxy needs them.
func TestSwitchToTLSWaitsForProxies(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s, ca := &scene{t: t}, filepath.Join(t.TempDir(), "ca.pem")
	harness.Execute(t, time.Minute, "ca", "create", ca)
	s.serve(1)
	m, dir, port := s.machines[0], t.TempDir(), freeport.Port(t)
	directives := []string{"sentinels " + m.addr("sentinel"), "group mymaster"}
	plain := harness.NewService(t, "proxy", dir, port, directives...)
	plain.Start(t)
	// Without a record, the proxy would have to reconnect within two seconds, which a busy host cannot promise.
	awaitRecord(s, harness.Local(port))
	m.restart("--tls-group-ca", ca)
	needed := "still needed by proxy " + harness.Local(port)
	s.await("the machine says what it waits for", func() bool { return strings.Contains(m.process.Out.String(), needed) })
	m.awaitStatus("tls-optional", needed)
	plain.Kill()
	harness.NewService(t, "proxy", dir, port, append(directives, "tls-group-ca "+ca)...).Start(t)
	s.await("the machine is strict", func() bool { return strings.Contains(m.process.Out.String(), "no longer take plain connections") })
}

// awaitRecord lets the sentinels store their list of proxies, and waits until they have committed an entry with the
// text. The text is in raft.db before its transaction ends, so only the commit of a later entry proves that.
func awaitRecord(s *scene, text string) {
	set := func(option, value string) bool {
		_, err := harness.Do(s.t, time.Minute, s.machines[0].addr("sentinel"), "SENTINEL", "SET", "mymaster", option, value)
		return err == nil
	}
	s.await("the feature level is raised", func() bool { return set("feature-level", "2") })
	for _, m := range s.machines {
		s.await("the sentinel writes the entry", func() bool {
			log, _ := os.ReadFile(filepath.Join(m.dir, "data", "sentinel", "raft.db"))
			return strings.Contains(string(log), text)
		})
	}
	s.await("a later entry is committed", func() bool { return set("parallel-syncs", "2") })
}
