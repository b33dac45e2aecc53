package backend_test

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// Whatever ends a copy, the third snapshot comes no sooner than 4 s after the second.
func TestFailingCopyBacksOff(t *testing.T) {
	t.Parallel()
	const limit, slow = "client-output-buffer-limit", "CONFIG SET rdb-key-save-delay 100000 rdbcompression no"
	type failure struct {
		reason string
		lines  []string
	}
	sources, groups, reasons := []*process{}, [][]*process{}, []string{}
	for _, f := range []failure{
		{limit, []string{slow}},
		{limit, []string{slow, "CONFIG SET repl-diskless-sync-delay 600"}},
		{limit, []string{"CONFIG SET repl-diskless-sync no rdb-key-save-delay 300000"}},
		{"database 20", []string{"SELECT 20", "SET k v"}},
		{"raise maxmemory", []string{"SETRANGE k 3000000 v"}},
	} {
		source, all := redis(t, "--databases", "32"), found(t, 2, 1)
		all[0].must("CONFIG SET maxmemory 2mb")
		source.mustAll(append(f.lines, "DEBUG POPULATE 300 key 5000")...)
		sources, groups, reasons = append(sources, source), append(groups, all), append(reasons, f.reason)
	}
	began := time.Now()
	for i, source := range sources {
		copyServer(groups[i], source)
	}
	testkit.Eventually(t, "every source has been asked twice, and 4 s have passed", func() bool {
		done := true
		for i, source := range sources {
			if reasons[i] == limit {
				source.must("CLIENT KILL TYPE replica")
			}
			n := source.info("sync_full")
			few, early := n == "0" || n == "1", time.Since(began) < 4*time.Second
			if early && !few && n != "2" {
				t.Fatalf("source %d has taken %s snapshots in %v", i, n, time.Since(began))
			}
			done = done && !few && !early
		}
		return done
	})
	for i, all := range groups {
		all[0].reportWhen("the error names the cause", func(r protocol.SiteReport) bool {
			if reasons[i] == limit {
				sources[i].must("CLIENT KILL TYPE replica")
			}
			return strings.Contains(r.Contact.Error, reasons[i])
		})
		sources[i].must("FLUSHALL") // ends a slow snapshot, whose process would outlive the server
	}
}
