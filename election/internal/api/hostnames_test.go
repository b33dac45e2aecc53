package api

import (
	"testing"

	"holdfast/conf"
)

func TestAnnounceHostnames(t *testing.T) {
	const event = "localhost localhost 1 127.0.0.2 2"
	for value, want := range map[string]string{"yes": event, "no": "localhost 127.0.0.1 1 127.0.0.2 2"} {
		s := &Server{Options: Options{Settings: conf.Of(conf.SentinelConfig{})}}
		if err := s.Settings.Put(conf.Pair{Name: "announce-hostnames", Value: value}); err != nil {
			t.Fatal(err)
		}
		if got := s.announcedEvent("+switch-master", event); got != want {
			t.Errorf("announce-hostnames %s: %q, want %q", value, got, want)
		}
	}
}
