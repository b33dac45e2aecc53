package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// ledger describes what the group has acknowledged. Write i sets key(i) and increments a counter, so the counter says
// what else a node must have.
type ledger struct {
	written int     // the number of writes
	settled int     // those in every node's files
	setups  []setup // in order
	missed  int     // the most that an endpoint has lacked since the damage
}

// setup is a version of the users, a setting and the functions.
type setup struct {
	after int // so many writes
	parts []string
}

// maxBatch is the most writes that are in flight together.
const maxBatch = 6

// probeKey is for writes that the ledger ignores.
const probeKey = "probe"

var setupQueries = [][]string{{"ACL", "LIST"}, {"CONFIG", "GET", "lfu-log-factor"}, {"FUNCTION", "LIST", "WITHCODE"}}

func key(i int) string { return fmt.Sprint("key:", i) }

func value(i int) string { return fmt.Sprint(sha256.Sum256([]byte(key(i)))) }

// ask sends requests on a new connection, and returns the replies or the first error.
func ask(addr, password string, limit time.Duration, requests ...[]string) ([]resp.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	conn, err := client.Dial(ctx, addr, client.Options{Password: password, Timeout: limit})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for _, request := range requests {
		conn.Send(request...)
	}
	replies := make([]resp.Value, len(requests))
	for i := range replies {
		if replies[i], err = conn.Receive(ctx); err != nil {
			return nil, fmt.Errorf("%.30q at %s: %w", requests[i][:min(len(requests[i]), 3)], addr, err)
		}
	}
	return replies, nil
}

func send(addr string, request ...string) {
	_, err := ask(addr, password, time.Minute, request)
	must(err)
}

// write adds a few batches of writes.
func (t *trial) write() {
	for range 5 {
		var requests [][]string
		for range 1 + t.r.IntN(maxBatch) {
			t.written++
			requests = append(requests, []string{"MULTI"}, []string{"SET", key(t.written), value(t.written)}, []string{"INCR", "count"}, []string{"EXEC"})
		}
		_, err := ask(t.primary.Master().Endpoint(), password, time.Minute, requests...)
		must(err)
	}
}

func (t *trial) changeSetup(round int) {
	addr := t.group.Master().Endpoint()
	send(addr, "ACL", "DELUSER", fmt.Sprint("guest-", round-1))
	send(addr, "ACL", "SETUSER", fmt.Sprint("guest-", round), "on", ">guest", "~*", "+@read")
	send(addr, "ACL", "SETUSER", "app", "reset", "on", fmt.Sprint(">secret-", round), "~*", "+@all")
	send(addr, "CONFIG", "SET", "lfu-log-factor", fmt.Sprint(20+round))
	send(addr, "FUNCTION", "LOAD", "REPLACE", fmt.Sprintf("#!lua name=lib\nredis.register_function('round', function() return %d end)", round))
	replies, err := ask(addr, password, time.Minute, setupQueries...)
	must(err)
	t.setups = append(t.setups, setup{t.written, texts(replies)})
}

func texts(replies []resp.Value) (all []string) {
	for _, v := range replies {
		all = append(all, fmt.Sprint(v.Text, texts(v.Elems)))
	}
	return all
}

// inspect returns how many writes a node or an endpoint has, or an error if it does not answer. It fails unless the
// keys are exactly those of the first writes, and the setup is at least as new.
func (l *ledger) inspect(addr string) (count int, _ error) {
	mget := []string{"MGET", "count"}
	for i := range l.written {
		mget = append(mget, key(i+1))
	}
	requests := slices.Concat([][]string{{"MULTI"}, mget, {"DBSIZE"}, {"EXISTS", probeKey, "count"}, {"EXEC"}}, setupQueries, [][]string{{"GET", "count"}})
	replies, err := ask(addr, password, time.Second, requests...)
	if err != nil {
		return 0, err
	}
	keys, parts, countAfter := replies[4].Elems, texts(replies[5:8]), replies[8].Text
	values := keys[0].Strings()
	count, _ = strconv.Atoi(values[0]) // 0 without data
	if size := int(keys[1].Int - keys[2].Int); size != count || count > l.written {
		fail("data: %s has %d keys, and counts %q of %d writes", addr, size, values[0], l.written)
	}
	for i := 1; i <= count; i++ {
		if values[i] != value(i) {
			fail("data: %s has %q in %s", addr, values[i], key(i))
		}
	}
	if countAfter == values[0] && count > 0 { // no resync came in between
		l.checkSetup(addr, count, parts)
	}
	return count, nil
}

func (l *ledger) checkSetup(addr string, count int, parts []string) {
	allowed := l.setups
	for len(allowed) > 1 && allowed[1].after < count {
		allowed = allowed[1:]
	}
	for i, part := range parts {
		if !slices.ContainsFunc(allowed, func(s setup) bool { return s.parts[i] == part }) {
			fail("setup: with %d writes, %s answers %s with %s, want %s", count, addr, setupQueries[i], part, allowed[0].parts[i])
		}
	}
}

// checkLogins fails if a client reads without a password, or reads a write with a login that was revoked before it.
func (l *ledger) checkLogins(addr string) {
	get := []string{"GET", key(l.setups[1].after + 1)}
	if _, err := ask(addr, "", time.Second, get); err == nil {
		fail("setup: %s needs no password", addr)
	}
	for _, login := range [][]string{{"AUTH", "app", "secret-1"}, {"AUTH", "guest-1", "guest"}} {
		if replies, err := ask(addr, "", time.Second, login, get); err == nil && replies[1].Text != "" {
			fail("setup: %s accepts the revoked %s", addr, login)
		}
	}
}
