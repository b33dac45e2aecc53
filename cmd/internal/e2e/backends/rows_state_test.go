package backends

import (
	"fmt"
	"strings"

	"holdfast/cmd/internal/testonly/sessions"
)

func openTransaction(c *cell) {
	client := c.connect().call("+OK", "MULTI").call("+QUEUED", "INCR #n")
	c.awaitEvent()
	client.call("+QUEUED", "INCR #n").call("*[:1 :2]", "EXEC").call("$2", "GET #n")
}

// watchedKey checks that EXEC runs only if nobody has changed the key. Outside a group, the master must also be the same.
func watchedKey(c *cell) {
	exec := func(client *caller, want string) {
		c.Helper()
		client.call("+OK", "MULTI").call("+QUEUED", "INCR #n").call(want, "EXEC")
	}
	other := c.connect().call("+OK", "MSET #quiet v #early v #late v #n 0")
	quiet, early, late := c.connect().call("+OK", "WATCH #quiet"), c.connect().call("+OK", "WATCH #early"), c.connect().call("+OK", "WATCH #late")
	other.call("+OK", "SET #early changed")
	c.awaitEvent()
	other.call("+OK", "SET #late changed")
	exec(early, "*nil")
	exec(late, "*nil")
	if !c.event.is(steady) && c.servers != sessions.Group {
		exec(quiet, "*nil")
		quiet.call("+OK", "WATCH #quiet")
	}
	exec(quiet, "*[:1]")
}

func transactionAcrossSlots(c *cell) {
	client := c.connect().call("+OK", "MULTI").call("+QUEUED", "INCR #n")
	c.classify(client.do("INCR {other}"+c.id), "+QUEUED", "atomic", "-CROSSSLOT ", "atomic within a slot")
	if c.outcome == "atomic" {
		client.call("*[:1 :1]", "EXEC")
	} else {
		client.call("-EXECABORT ", "EXEC").call("$nil", "GET #n")
	}
}

// block returns a client that is blocked at the master when the event begins.
func block(c *cell, request string) *caller {
	client := c.connect()
	client.send(request)
	c.blocked.Add(1)
	return client
}

func blockedPop(c *cell) {
	client := block(c, "BLPOP #list 0")
	c.awaitEvent()
	c.connect().call(":2", "RPUSH #list a b")
	client.expect("*[$#list $a]")
	client.call("$b", "LPOP #list")
}

func blockedPopAtFailure(c *cell) {
	client := block(c, "BLPOP #list 0")
	c.awaitEvent()
	c.connect().call(":2", "RPUSH #list a b")
	c.classify(client.next(), "*[$#list $a]", "continues", "-UNKNOWN ", "`-UNKNOWN`")
	if c.outcome != "continues" {
		client.call("$a", "LPOP #list")
	}
	client.call("$b", "LPOP #list")
}

func blockedRead(c *cell) {
	writer := c.connect().call("$1-0", "XADD #stream 1-0 f old")
	client := block(c, "XREAD BLOCK 0 STREAMS #stream $")
	c.awaitEvent()
	writer.call("$2-0", "XADD #stream 2-0 f new")
	client.expect("*[*[$#stream *[*[$2-0 *[$f $new]]]]]")
}

// loadScript loads a script that no server knows yet, and returns its digest.
func loadScript(c *cell) string {
	return strings.TrimPrefix(c.connect().do("SCRIPT LOAD", "return redis.call('incr', KEYS[1]) -- "+c.id), "$")
}

func loadedScript(c *cell) {
	evalsha := "EVALSHA " + loadScript(c) + " 1 #n"
	client := c.connect().call(":1", evalsha)
	c.awaitEvent()
	client.call("+OK", "MULTI").call("+QUEUED", evalsha).call("*[:2]", "EXEC")
	c.connect().call(":3", evalsha)
}

func scriptCache(c *cell) {
	digest := loadScript(c)
	c.awaitEvent()
	c.classify(c.dial(c.master.addr).do("SCRIPT EXISTS", digest), "*[:1]", "replicated", "*[:0]", "loaded again by the proxy")
	c.connect().call(":1", "EVALSHA "+digest+" 1 #n")
}

// loadFunction loads a function with the given body, and returns the request that calls it.
func loadFunction(c *cell, body string) string {
	library := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function(keys) %s end)", c.id, body)
	c.connect().call("$"+c.id, "FUNCTION LOAD", library)
	return "FCALL " + c.id + " 1 #n"
}

func loadedFunction(c *cell) {
	fcall := loadFunction(c, "return redis.call('incr', keys[1])")
	client := c.connect().call(":1", fcall)
	c.awaitEvent()
	client.call(":2", fcall)
}

// loggedInUser checks that a client keeps its user, with that user's limits, and its name.
func loggedInUser(c *cell) {
	client := c.connect().call("+OK", "AUTH app secret").call("+OK", "CLIENT SETNAME kept").call(":1", "INCR #n")
	c.awaitEvent()
	client.call(":2", "INCR #n").call("$app", "ACL WHOAMI").call("$kept", "CLIENT GETNAME")
	client.call("-NOPERM ", "GET forbidden").call("-NOPERM ", "BLPOP forbidden 0")
	c.connect().call("-WRONGPASS ", "AUTH app wrong").call("+OK", "AUTH app secret")
}

func newUser(c *cell) {
	admin := c.connect().call("+OK", "ACL SETUSER "+c.id+" on >secret ~* +get")
	c.connect().call("+OK", "AUTH "+c.id+" secret").call("$nil", "GET #k").call("-NOPERM ", "SET #k v")
	reaches(c, func(server *caller) bool { return server.do("AUTH "+c.id+" secret") == "+OK" })
	admin.call(":1", "ACL DELUSER "+c.id)
}

func newSetting(c *cell) {
	value := strings.Trim(c.id, "c_") + "000"
	c.connect().call("+OK", "CONFIG SET slowlog-max-len", value)
	reaches(c, func(server *caller) bool {
		return strings.HasSuffix(server.do("CONFIG GET slowlog-max-len"), "$"+value+"]")
	})
}

// reaches sets the outcome to the nodes that have a change.
func reaches(c *cell, has func(server *caller) bool) {
	if !has(c.dial(c.master.addr)) {
		c.Fatal("the master lacks the change")
	}
	replica := c.dial(c.replica.addr)
	if c.documented == "every node" { // a group replies when one of its replicas has the change
		c.eventually("the replica has the change", func() bool { return has(replica) })
	}
	if c.outcome = "the master"; has(replica) {
		c.outcome = "every node"
	}
}
