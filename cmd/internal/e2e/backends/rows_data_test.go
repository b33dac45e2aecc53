package backends

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// newRequestsWait sends requests on an old and a new connection during the event.
func newRequestsWait(c *cell) {
	old := c.connect().call("+OK", "SET #k before").call(":1", "INCR #n")
	writes := !c.event.is(hung) // see writeInFlight
	var fresh *caller
	c.during(func() {
		if writes {
			old.send("INCR #n")
		}
		fresh = c.connect()
		fresh.send("GET #k")
	})
	if !writes {
		old.send("INCR #n")
	}
	old.expect(":2")
	fresh.expect("$before")
}

// writesAtSwitchover counts without a pause from the beginning of the event to its end.
func writesAtSwitchover(c *cell) {
	client := c.connect().call(":1", "INCR #n")
	replies := make(chan []string, 1)
	c.during(func() {
		go func() {
			all, request := []string{":1"}, client.encode(nil, "INCR #n")
			for !isClosed(c.over) {
				all = append(all, client.exchange(request))
				time.Sleep(2 * time.Millisecond) // leaves the processor to the servers
			}
			replies <- all
		}()
	})
	all := <-replies
	for i, reply := range all {
		if reply != fmt.Sprint(":", i+1) {
			c.Fatalf("INCR number %d got %q", i+1, reply)
		}
	}
	c.classify(client.do("INCR #n"), fmt.Sprint(":", len(all)+1), "kept")
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// survivor writes and reads a key before the event, and returns the reply to GET after it.
func survivor(c *cell) string {
	client := c.connect().call("+OK", "SET #k v").call("$v", "GET #k")
	c.awaitEvent()
	// A replica may show the lost write until it has resynchronized.
	client.call("+OK", "MULTI").call("+QUEUED", "GET #k").call("+QUEUED", "DEL #k")
	return client.do("EXEC")
}

func writeBeforeFailure(c *cell) {
	c.classify(survivor(c), "*[$v ", "kept", "*[$nil ", "the last ones may be lost")
}

func undoneRead(c *cell) { c.classify(survivor(c), "*[$v ", "no", "*[$nil ", "yes") }

func emptyMaster(c *cell) {
	c.classify(survivor(c), "*[$v ", "is replaced by a replica", "*[$nil ", "empties its replicas")
	c.eventually("the replica has as many keys as the master", func() bool {
		return c.dial(c.replica.addr).do("DBSIZE") == c.dial(c.master.addr).do("DBSIZE")
	})
}

func writeInFlight(c *cell) {
	client := c.connect().call(":1", "INCR #n")
	c.during(func() { client.submit("INCR #n") })
	reply := client.next()
	c.classify(reply, ":2", "takes effect exactly once", "-UNKNOWN ", "`-UNKNOWN`, never repeated")
	if reply == ":2" {
		client.call(":3", "INCR #n")
	} else {
		client.call(":2", "INCR #n") // only the old master had the request
	}
}

// confirm writes a key, and checks that WAIT counts a replica.
func confirm(client *caller) {
	client.cell.Helper()
	client.call("+OK", "SET #confirmed v")
	expectConfirmed(client)
}

func expectConfirmed(client *caller) {
	client.cell.Helper()
	if reply := client.do("WAIT 1 0"); reply != ":1" && reply != ":2" {
		client.cell.Fatalf("WAIT for a write to the current master got %q", reply)
	}
}

func waitConfirms(c *cell) {
	client := c.connect().call("+OK", "SET #k v")
	c.awaitEvent()
	expectConfirmed(client)
}

const counted, zero = "count the new master's replicas", "answer 0"

func waitForEarlierMaster(c *cell) {
	client := c.connect().call("+OK", "SET #k v")
	c.awaitEvent()
	confirm(c.connect()) // so the replica would confirm
	for range 2 {        // repeating WAIT does not bring the write back
		if c.classify(client.do("WAIT 1 0"), ":0", zero, ":1", counted, ":2", counted); c.outcome != c.documented {
			return
		}
	}
	confirm(client)
}

func waitAOFForEarlierMaster(c *cell) {
	client := c.connect().call("+OK", "SET #k v")
	c.awaitEvent()
	master := c.dial(c.master.addr)
	if strings.HasPrefix(master.do("WAITAOF 0 0 1"), "-ERR unknown command") {
		c.Skip("the server has no WAITAOF")
	}
	master.call("+OK", "CONFIG SET appendonly yes")
	defer master.call("+OK", "CONFIG SET appendonly no")
	c.eventually("the append-only file is in use", func() bool {
		return master.info("persistence")["aof_rewrite_in_progress"] == "0"
	})
	c.connect().call("+OK", "SET #confirmed v").call("*[:1 ", "WAITAOF 1 0 0")
	c.classify(client.do("WAITAOF 1 0 0"), "*[:0 :0]", zero, "*[:1 ", counted)
}

const scanned = 300

func scanKeys(c *cell) {
	var pairs []string
	for i := range scanned {
		pairs = append(pairs, c.expand(fmt.Sprint("#", i)), "")
	}
	scanAcross(c, c.connect().call("+OK", "MSET", pairs...), "SCAN")
	c.outcome = "misses no key"
}

func scanMembers(c *cell) {
	var members []string
	for i := range scanned {
		members = append(members, c.expand(fmt.Sprint("#", i)))
	}
	scanAcross(c, c.connect().call(fmt.Sprint(":", scanned), "SADD #set", members...), "SSCAN #set")
}

// scanAcross scans a third of the elements before the event, and checks that the rest follow after it.
func scanAcross(c *cell, client *caller, command string) {
	seen, cursor := map[string]bool{}, "0"
	page := func() {
		client.send(command + " " + cursor + " MATCH #* COUNT 50")
		v := client.value()
		if len(v.Elems) != 2 {
			c.Fatalf("%s got %q", command, v.Text)
		}
		cursor = v.Elems[0].Text
		for _, element := range v.Elems[1].Strings() {
			seen[element] = true
		}
	}
	for page(); len(seen) < scanned/3 && cursor != "0"; {
		page()
	}
	if cursor == "0" {
		c.Fatalf("%s has ended before the event", command)
	}
	c.awaitEvent()
	for cursor != "0" {
		page()
	}
	if len(seen) != scanned {
		c.Errorf("%s returned %d of %d elements", command, len(seen), scanned)
	}
}

var readsAtReplicas = regexp.MustCompile(`(?m)^holdfast_proxy_reads_total\{role="replica"\} .*$`)

func whereReadsGo(c *cell) {
	count := func() string {
		_, metrics := c.get("/metrics")
		return readsAtReplicas.FindString(metrics)
	}
	client, before := c.connect().call("+OK", "SET #k v"), count()
	limit := *patience
	if c.documented == "masters" {
		limit = 1500 * time.Millisecond // longer than max-replica-lag
	}
	c.outcome = "masters"
	for start := time.Now(); time.Since(start) < limit; time.Sleep(100 * time.Millisecond) {
		if client.call("$v", "GETRANGE #k 0 -1"); count() != before { // a group's master may answer a cheap read
			c.outcome = "replicas"
			return
		}
	}
}
