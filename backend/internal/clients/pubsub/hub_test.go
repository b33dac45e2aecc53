package pubsub

import (
	"fmt"
	"slices"
	"testing"
)

func TestReceiversOfAMessage(t *testing.T) {
	h := NewHub[int]()
	subs := make([]Subscriptions, 4)
	listen := func(c int, k Kind, names ...string) {
		for _, name := range names {
			if !h.Subscribe(c, &subs[c], k, name) || h.Subscribe(c, &subs[c], k, name) {
				t.Errorf("%d: %s is new once", c, name)
			}
		}
	}
	listen(1, Channels, "news", "other")
	listen(2, Patterns, "n*", "?ews")
	listen(3, Shards, "news")
	publish := func(channel string, shard bool) (got []string) {
		n := h.Publish([]byte(channel), shard, func(c int, k Kind, pattern string) { got = append(got, fmt.Sprint(c, k.Message(), pattern)) })
		if n != len(got) {
			t.Errorf("%d receivers were counted, %d told", n, len(got))
		}
		slices.Sort(got)
		return got
	}
	if got := fmt.Sprint(publish("news", false)); got != "[1message 2pmessage?ews 2pmessagen*]" {
		t.Errorf("news reaches %s", got)
	}
	if got := fmt.Sprint(publish("news", true)); got != "[3smessage]" {
		t.Errorf("on a shard it reaches %s", got)
	}
	if names := h.Names(Channels, func(name string) bool { return name[0] == 'o' }); !slices.Equal(names, []string{"other"}) || h.Len(Channels) != 2 || h.Listeners(Shards, []byte("news")) != 1 {
		t.Errorf("knows %v", names)
	}
	if subs[1].Count(Channels) != 2 || subs[2].Count(Channels) != 2 || subs[3].Count(Patterns) != 0 || subs[3].Count(Shards) != 1 {
		t.Error("subscriptions are counted otherwise than by Redis")
	}
	for c := range subs {
		subs[c].Each(func(k Kind, name string) {
			if !h.Unsubscribe(c, &subs[c], k, name) || h.Unsubscribe(c, &subs[c], k, name) {
				t.Errorf("%d: %s ends once", c, name)
			}
		})
		if !subs[c].Empty() {
			t.Errorf("%d still listens", c)
		}
	}
	if h.Len(Channels)+h.Len(Patterns)+h.Len(Shards) != 0 {
		t.Error("names without listeners are left")
	}
}

func TestMessageOnTheWire(t *testing.T) {
	for want, got := range map[string][]byte{
		"*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$2\r\nhi\r\n":              AppendMessage(nil, 2, Channels, "", []byte("c"), []byte("hi")),
		">4\r\n$8\r\npmessage\r\n$2\r\nc*\r\n$1\r\nc\r\n$2\r\nhi\r\n": AppendMessage(nil, 3, Patterns, "c*", []byte("c"), []byte("hi")),
	} {
		if string(got) != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
