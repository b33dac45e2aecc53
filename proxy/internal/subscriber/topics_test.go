package subscriber

import (
	"maps"
	"reflect"
	"testing"

	"holdfast/backend/resp"
)

func TestTopics(t *testing.T) {
	var topics Topics
	for _, c := range [][2]string{{"unsubscribe", "x"}, {"subscribe", "a"}, {"subscribe", "a"}, {"ssubscribe", "a"}, {"psubscribe", "*"}, {"punsubscribe", "*"}} {
		topics.Apply(Changes[c[0]], c[1])
	}
	requests, moved := map[string]int{}, TopicsOf(topics.Names())
	for request, replies := range moved.Requests {
		requests[string(request)] = replies
	}
	want := map[string]int{string(resp.AppendCommand(nil, "SUBSCRIBE", "a")): 1, string(resp.AppendCommand(nil, "SSUBSCRIBE", "a")): 1}
	if topics.Len() != 2 || topics.HearsEvents() || !maps.Equal(requests, want) {
		t.Errorf("%v is restored with %v", topics, requests)
	}
	topics.Apply(Changes["subscribe"], "__keyspace@0__:a")
	if got := topics.Names()[Channels]; !topics.HearsEvents() || !reflect.DeepEqual(got, [][]byte{[]byte("__keyspace@0__:a"), []byte("a")}) {
		t.Errorf("channels %q, hears events: %t", got, topics.HearsEvents())
	}
}

func TestChannelsOfEvents(t *testing.T) {
	for _, c := range []struct {
		kind Kind
		name string
		want bool
	}{
		{Channels, "news", false}, {Channels, "__keyevent@0__:del", true}, {ShardChannels, "__keyevent@0__:del", false},
		{Patterns, "news*", false}, {Patterns, "*", true}, {Patterns, "__key*__:*", true}, {Patterns, "_[_]key*", true}, {Patterns, "__keyspace@0__:a", true},
	} {
		if got := c.kind.Named(c.name).MayMatchEvents(); got != c.want {
			t.Errorf("%d %s: %t", c.kind, c.name, got)
		}
	}
}
