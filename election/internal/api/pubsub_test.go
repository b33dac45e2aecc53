package api

import (
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/election/internal/events"
)

// Patterns mean to a sentinel's subscribers what they mean to a Redis's.
func TestPatternsOfSubscribers(t *testing.T) {
	events := []string{"+sdown", "-sdown", "+odown", "-odown", "+switch-master", "-failover-abort-no-good-slave", "+tilt"}
	for pattern, want := range map[string]string{
		"*":            strings.Join(events, " "),
		"[-+]sdown":    "+sdown -sdown", // of node-redis
		"[+-]odown":    "",              // Redis reads a range up to the bracket,
		"[^-]*":        "+sdown +odown +switch-master +tilt",
		"?[a-t]down":   "+sdown -sdown +odown -odown",
		"?[t-p]down":   "+sdown -sdown", // a range may be written backwards
		`\+sdown`:      "+sdown",
		`[\^+]tilt`:    "+tilt",
		"+*-*":         "+switch-master",
		"+sdow[n":      "+sdown", // a class that is not closed ends with the pattern
		"+switch-mast": "",
		"+SDOWN":       "",
		"+sdown/*":     "",
	} {
		c := &conn{proto: 2, patterns: map[string]bool{pattern: true}}
		var got []string
		for _, e := range events {
			if len(c.message(e, "text")) > 0 {
				got = append(got, e)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %q", pattern, got, want)
		}
	}
}

// Messages arrive only between the replies to SUBSCRIBE and UNSUBSCRIBE.
func TestMessagesStayWithinTheSubscription(t *testing.T) {
	t.Parallel()
	ours, theirs := net.Pipe()
	s := &Server{Options: Options{Events: events.New(slog.New(slog.DiscardHandler), "")}}
	c := &conn{server: s, nc: theirs, proto: 2}
	go func() {
		defer c.end()
		for range 200 {
			c.change("subscribe", &c.channels, [][]byte{[]byte("e")}, true)
			s.Events.Publish("", "e", "text")
			runtime.Gosched()
			c.change("unsubscribe", &c.channels, nil, false)
			c.flush()
		}
	}()
	subscriber, last := client.New(ours, client.Options{Timeout: time.Minute}), "unsubscribe"
	defer subscriber.Close()
	for v, err := subscriber.Receive(t.Context()); err == nil; v, err = subscriber.Receive(t.Context()) {
		if v.Elems[0].Text == "message" && last == "unsubscribe" {
			t.Fatal("a message arrived without a confirmed subscription")
		}
		last = v.Elems[0].Text
	}
}
