package aggregate

import (
	"fmt"
	"strings"
	"testing"
)

// said is what a node answers to INFO after so many commands.
func said(addr, runID string, master bool, gets, sets int) NodeStats {
	n := ParseStats(fmt.Sprintf("# Server\r\nrun_id:%s\r\n\r\n# Stats\r\ntotal_commands_processed:%d\r\nkeyspace_hits:%d\r\nkeyspace_misses:0\r\n\r\n"+
		"# Commandstats\r\ncmdstat_get:calls=%d,usec=%d,usec_per_call=2.00,rejected_calls=0,failed_calls=0\r\n"+
		"cmdstat_set:calls=%d,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=0\r\n", runID, gets+sets, gets, gets, 2*gets, sets))
	n.Addr, n.IsMaster = addr, master
	return n
}

func TestTotalsOfNodes(t *testing.T) {
	var all Totals
	check := func(when string, gets, sets int64) {
		t.Helper()
		got := fmt.Sprint(all.counts["keyspace_hits"], all.counts["cmdstat_get:calls"], all.counts["cmdstat_set:calls"], all.counts[allCommands])
		if want := fmt.Sprint(gets, gets, sets, gets+sets); got != want {
			t.Errorf("%s: hits, GETs, SETs, commands: %s; want %s", when, got, want)
		}
	}
	all.Add([]NodeStats{said("a", "1", true, 5, 100), said("b", "2", false, 30, 100), said("c", "3", false, 40, 100)}, true)
	check("at first", 75, 100)
	all.Add([]NodeStats{said("a", "1", true, 5, 110), said("c", "3", false, 45, 110)}, false)
	check("without the answer of a replica", 80, 110)
	all.Add([]NodeStats{said("b", "2", true, 31, 120), said("c", "3", false, 45, 120)}, false)
	check("after a failover", 81, 130)
	all.Add([]NodeStats{said("a", "4", false, 7, 3), said("b", "2", true, 31, 120)}, false)
	check("when the old master is back as a new process", 88, 130)
	all.Add([]NodeStats{said("d", "5", false, 1000, 130)}, false)
	check("when a node has joined", 88, 130)
	all.Add([]NodeStats{said("d", "5", false, 1001, 130)}, false)
	check("and has answered a read", 89, 130)
	all.Add([]NodeStats{said("a", "4", false, 0, 0), said("b", "2", true, 31, 121)}, false)
	check("after CONFIG RESETSTAT at one node", 31, 121)
	all.Add([]NodeStats{said("c", "3", false, 2, 0)}, false)
	check("and the next answer of another one", 33, 121)
}

func TestInfoOfAllNodes(t *testing.T) {
	var all Totals
	all.Add([]NodeStats{said("a", "1", true, 1, 4), said("b", "2", false, 3, 4)}, true)
	nodes := []NodeStats{
		{IsMaster: true, counts: Counts{"cmdstat_get:calls": 1, "cmdstat_set:calls": 4}, percentiles: map[string]string{"get": "p50=4.000,p99=8.000", "set": "p50=1.000,p99=1.000"}},
		{counts: Counts{"cmdstat_get:calls": 3, "cmdstat_set:calls": 4}, percentiles: map[string]string{"get": "p50=2.000,p99=4.000", "set": "p50=9.000,p99=9.000"}},
	}
	const before = "# Stats\ntotal_commands_processed:5\ninstantaneous_ops_per_sec:7\nkeyspace_hits:1\nevicted_keys:3\n\n" +
		"# Commandstats\ncmdstat_set:calls=4,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=0\n\n" +
		"# Latencystats\nlatency_percentiles_usec_set:p50=1.000,p99=1.000\n\n# Keyspace\ndb0:keys=1,expires=0,avg_ttl=0\n"
	const want = "# Stats\ntotal_commands_processed:8\ninstantaneous_ops_per_sec:70\nkeyspace_hits:4\nevicted_keys:3\n\n" +
		"# Commandstats\ncmdstat_get:calls=4,usec=8,usec_per_call=2.00,rejected_calls=0,failed_calls=0\n" +
		"cmdstat_set:calls=4,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=0\n\n" +
		"# Latencystats\nlatency_percentiles_usec_get:p50=2.500,p99=5.000\nlatency_percentiles_usec_set:p50=1.000,p99=1.000\n\n" +
		"# Keyspace\ndb0:keys=1,expires=0,avg_ttl=0\n"
	text := mergeInfo(all.counts, map[string]float64{allCommands: 70}, nodes).replaceIn(strings.ReplaceAll(before, "\n", "\r\n"))
	if got := strings.ReplaceAll(text, "\r\n", "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
