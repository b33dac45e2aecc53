package stateful

import (
	"fmt"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/sim/workload"
)

// events checks that a subscriber to a pattern gets each keyspace event once and in order.
func events(v *visit) {
	prefix, subscribed, received := v.key("set"), false, int64(0)
	channel := "__keyspace@0__:" + prefix
	writer := v.dial(nil)
	subscriber := v.dial(func(push resp.Value) {
		if !subscribed {
			subscribed = true
			return
		}
		received++
		got, want := flatten(push), fmt.Sprintf("pmessage %s* %[1]s%d sadd", channel, received)
		v.expect(got == want, "the subscriber got %q, want %q", got, want)
	})
	writer.do("CONFIG", "SET", "notify-keyspace-events", workload.KeyspaceEvents)
	subscriber.send("PSUBSCRIBE", channel+"*")
	v.expect(subscriber.awaitPush(func() bool { return subscribed }), "PSUBSCRIBE got no reply")
	for v.next() {
		key := fmt.Sprint(prefix, v.round)
		v.pause()
		writer.do("SADD", key, "member")
		writer.do("DEL", key)
		v.expect(subscriber.awaitPush(func() bool { return received == v.round }), "the subscriber has missed the event of %s", key)
	}
}
