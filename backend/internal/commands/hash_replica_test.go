package commands

import (
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/backend/internal/store"
)

// shortLivedFields returns a request for the fields a, b and c of the hash h, which live a few ms.
func (g *generator) shortLivedFields() string {
	field, other, ms := g.pick("a", "b", "c"), g.pick("a", "b", "c"), itoa(g.IntN(8))
	value := g.pick("1", "2", "3", strings.Repeat("x", g.IntN(80)+1))
	fields := " FIELDS 2 " + field + " " + other
	return g.pick(
		g.pick("HSET", "HSETNX")+" h "+field+" "+value,
		g.pick("HINCRBY", "HINCRBYFLOAT")+" h "+field+" 1",
		g.pick("HDEL", "HGET")+" h "+field,
		g.pick("HGETDEL", "HPERSIST")+" h"+fields,
		"HPEXPIRE h "+ms+g.pick("", " NX", " XX", " GT", " LT")+fields,
		"HGETEX h "+g.pick("PERSIST", "PX "+ms)+fields,
		"HSETEX h "+g.pick("", "NX ", "XX ", "FNX ", "FXX ")+g.pick("", "KEEPTTL", "PX "+ms)+" FIELDS 2 "+field+" 5 "+other+" "+value,
		g.pick("HRANDFIELD h", "COPY h copy REPLACE", "SORT l BY nosort GET *->"+field+" STORE sorted"),
	)
}

// A replica whose clock is far ahead when it applies each write must end up with the master's data. For
// a request that is replicated as it is, it must also compute the master's reply, because it may have to
// give that reply after a failover.
func TestReplicaFollowsExpiringFields(t *testing.T) {
	const lag = 1000
	g := generator{Rand: rand.New(rand.NewPCG(newSeed(t), 0))}
	master, replica := newRig(t), newRig(t)
	replica.Replaying = true
	master.Store.Hooks.FieldsExpired = func(_ int, key []byte, names [][]byte, _ bool) {
		replica.line("HDEL " + string(key) + " " + joined(names))
	}
	master.line("RPUSH l h")
	replica.line("RPUSH l h")
	for range few(requests) {
		request, ms := g.shortLivedFields(), g.Int64N(3)
		master.letPass(ms)
		replica.letPass(ms + lag)
		replica.Store.SetExpiry(store.ExpiryIgnore)
		reply := master.line(request)
		if master.Effects().Replace() {
			master.Effects().Each(func(args [][]byte) { replica.line(joined(args)) })
		} else if master.Dirty() > 0 {
			replica.script(request + " => " + reply)
		}
		replica.letPass(-lag)
		replica.Store.SetExpiry(store.ExpiryHide)
		for _, read := range []string{"HLEN h", "HLEN copy", "HPEXPIRETIME h FIELDS 3 a b c"} {
			replica.script(read + " => " + master.line(read))
		}
		if t.Failed() || master.Store.Digest() != replica.Store.Digest() {
			t.Fatalf("the replica differs after %s", request)
		}
	}
}
