package backends

import (
	"net/http"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/testonly/sessions"
)

const endless = "while true do end"

func killScript(c *cell) {
	killEndless(c, "SCRIPT KILL", func(client *caller) { client.send("EVAL", endless, "1", c.expand("#n")) })
}

func killFunction(c *cell) {
	fcall := loadFunction(c, endless)
	killEndless(c, "FUNCTION KILL", func(client *caller) { client.send(fcall) })
}

// killEndless checks that other clients get -BUSY during an endless script, and can end it.
func killEndless(c *cell, kill string, run func(*caller)) {
	master := c.dial(c.master.addr).call("+OK", "CONFIG SET busy-reply-threshold 100")
	defer func() { // frees the master even if the proxy could not
		master.do(kill)
		c.eventually("the script has ended", func() bool { return master.do("CONFIG SET busy-reply-threshold 5000") == "+OK" })
	}()
	client, old := c.connect().call("+OK", "SET #k v"), c.connect().call("+OK", "SET #k v")
	run(client)
	c.eventually("the master is busy", func() bool { return strings.HasPrefix(master.do("EXISTS #k"), "-BUSY ") })
	c.eventually("a write gets -BUSY", func() bool { // one that closely follows the script may wait behind it
		other := c.connect()
		other.send("SET #k v")
		v, ok := other.poll(300 * time.Millisecond)
		return ok && strings.HasPrefix(sessions.Format(v), "-BUSY ")
	})
	old.call("-BUSY ", "SET #k v").call("+OK", kill)
	client.expect("-ERR Script killed by user ")
	client.call("+OK", "SET #k v")
	old.call("+OK", "SET #k v").call("-NOTBUSY ", kill)
}

func pauseWrites(c *cell) {
	master := c.dial(c.master.addr)
	defer master.call("+OK", "CLIENT UNPAUSE") // frees the master even if the proxy could not
	operator, writer := c.connect().call("+OK", "SET #k old"), c.connect().call("+OK", "SET #k old")
	readers := []*caller{c.connect().call("+OK", "SET #k old"), c.connect().call("+OK", "SET #k old")} // one for each event loop
	operator.call("+OK", "CLIENT PAUSE 600000 WRITE")
	writer.send("SET #k new")
	c.eventually("the write waits at the master", func() bool { return master.info("clients").Int("blocked_clients") > 0 })
	for _, reader := range append(readers, c.connect()) {
		reader.call("$old", "GET #k").call("+PONG", "PING")
	}
	operator.call("+OK", "CLIENT UNPAUSE")
	writer.expect("+OK")
	operator.call("$new", "GET #k")
}

func keylessAtSilentMaster(c *cell) {
	old := c.connect().call("+OK", "SET #k v")
	var fresh *caller
	limit := *patience
	if c.documented == "wait" {
		limit = 200 * time.Millisecond
	}
	var login, clock resp.Value
	var loggedIn, answered bool
	c.during(func() {
		fresh = c.connect()
		fresh.send("AUTH app secret")
		old.send("TIME")
		login, loggedIn = fresh.poll(limit)
		clock, answered = old.poll(limit)
	})
	if c.outcome = "wait"; loggedIn || answered {
		c.outcome = "go to another master"
	}
	if loggedIn != answered {
		c.Errorf("AUTH was answered during the event: %v, but TIME: %v", loggedIn, answered)
	}
	if !loggedIn {
		login = fresh.value()
	}
	if !answered {
		clock = old.value()
	}
	if login.Text != "OK" || len(clock.Elems) != 2 {
		c.Errorf("AUTH got %q, and TIME %q", sessions.Format(login), sessions.Format(clock))
	}
}

// reportsAfterEvent checks that the probes, INFO and ROLE describe one healthy master again.
func reportsAfterEvent(c *cell) {
	client := c.connect()
	c.awaitEvent()
	c.eventually("INFO proxy names the master and its replica", func() bool {
		for _, shard := range client.info("proxy") {
			if strings.Contains(shard, "master="+c.master.addr+",serving=1,") && strings.HasSuffix(shard, ",replicas_down=") {
				return strings.Contains(shard, c.replica.addr)
			}
		}
		return false
	})
	for _, path := range []string{"/healthz", "/readyz", "/livez"} {
		c.eventually(path+" passes", func() bool {
			status, _ := c.get(path)
			return status == http.StatusOK
		})
	}
	if info := client.info("default"); info["role"] != "master" || info["cluster_enabled"] != "0" {
		c.Errorf("INFO reports role:%s and cluster_enabled:%s", info["role"], info["cluster_enabled"])
	}
	client.call("*[$master ", "ROLE")
}

// healthWithoutMaster checks that the proxy reports a dead master, and stays ready so that it can hold requests.
func healthWithoutMaster(c *cell) {
	client := c.connect()
	probe := func(path string) {
		if status, body := c.get(path); status != http.StatusOK {
			c.Errorf("%s: %d %s", path, status, body)
		}
	}
	probe("/readyz")
	c.during(func() {
		c.eventually("INFO proxy reports a shard that does not serve", func() bool {
			return strings.Contains(client.do("INFO proxy"), ",serving=0,")
		})
		probe("/readyz")
		probe("/livez")
		if c.outcome = "fails"; isHealthy(c) {
			c.outcome = "passes"
		}
	})
}

func isHealthy(c *cell) bool {
	status, _ := c.get("/healthz")
	return status == http.StatusOK
}
