package stateful

import (
	"fmt"
	"strconv"

	"holdfast/backend/resp"
)

// The accounts outlive a visit, so that a later one finds half of a transaction. In each database their sum is 0.
const (
	debit, credit = "stateful:debit", "stateful:credit"
	databases     = 3
)

// tellerRights are the permissions of the users, by number. The proxy has the master check a restricted user's requests.
var tellerRights = [][]any{{"allkeys", "allchannels", "+@all"}, {"allkeys", "allchannels", "+@all", "-@admin"}, {"~stateful:*", "+@all"}}

// teller is a client that carries on after a listed error for as long as its connection is open, as libraries do. Each
// request that succeeds must have meant what the teller intended.
type teller struct {
	*conn
	db       int
	user     string
	pipeline bool
	checks   []func(resp.Value) // one for each unread reply
}

// bank moves amounts between two keys in transactions, as changing users and in changing databases.
func bank(v *visit) {
	t := &teller{conn: v.dial(nil), user: "default"}
	for i, rights := range tellerRights {
		t.do(append([]any{"ACL", "SETUSER", fmt.Sprint("teller", i), "on", ">password"}, rights...)...)
	}
	for t.db = range databases {
		t.do("SELECT", t.db)
		t.do("SET", v.key("database"), t.db)
	}
	for t.carriesOn = true; v.next(); v.pause() {
		t.pipeline = v.r.IntN(2) == 0
		for range 1 + v.r.IntN(3) {
			oneOf(v.r, t.selectDB, t.logIn, t.transfer, t.transfer, t.audit)()
		}
		t.receiveAll()
	}
}

// ask sends a request, and has check look at its reply unless that is an error. check may be nil.
func (t *teller) ask(check func(resp.Value), words ...any) {
	t.send(words...)
	if t.checks = append(t.checks, check); !t.pipeline {
		t.receiveAll()
	}
}

func (t *teller) receiveAll() {
	for _, check := range t.checks {
		if reply := t.receive(); check != nil && reply.Err() == nil {
			check(reply)
		}
	}
	t.checks = nil
}

func (t *teller) want(want string, words ...any) {
	t.ask(func(reply resp.Value) {
		t.v.expect(flatten(reply) == want, "%v got %q instead of %q", words, flatten(reply), want)
	}, words...)
}

func (t *teller) selectDB() {
	t.db = t.v.r.IntN(databases)
	t.want("OK", "SELECT", t.db)
}

func (t *teller) logIn() {
	t.user = fmt.Sprint("teller", t.v.r.IntN(len(tellerRights)))
	t.want("OK", "AUTH", t.user, "password")
}

func (t *teller) transfer() {
	v, conflict := t.v, false
	if v.r.IntN(2) == 0 {
		t.want("OK", "WATCH", v.key("guard"))
		if v.r.IntN(2) == 0 {
			t.ask(func(resp.Value) { conflict = true }, "INCR", v.key("guard"))
		}
	}
	amount := 1 + v.r.IntN(1000)
	t.want("OK", "MULTI")
	t.want("QUEUED", "DECRBY", debit, amount)
	t.want("QUEUED", "INCRBY", credit, amount)
	t.ask(func(reply resp.Value) {
		v.expect(reply.Null || !conflict, "a transaction ran, although its watched key had changed")
		t.checkSum(reply)
	}, "EXEC")
}

func (t *teller) audit() {
	t.ask(t.checkSum, "MGET", debit, credit)
	t.want(strconv.Itoa(t.db), "INCRBY", t.v.key("database"), 0) // a read could be answered by a replica that lags
	t.want(t.user, "ACL", "WHOAMI")
}

func (t *teller) checkSum(accounts resp.Value) {
	sum := 0
	for _, account := range accounts.Elems {
		n, _ := strconv.Atoi(flatten(account)) // a missing key is 0
		sum += n
	}
	t.v.expect(sum == 0, "the accounts are %q: a part of a transaction shows", flatten(accounts))
}
