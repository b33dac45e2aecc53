package main

import (
	"context"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestSpareWaitsOnlyWhileItIsNeeded(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs several loopback addresses")
	}
	const self, healthy, broken, unknown = "127.0.0.2", "127.0.0.3", "127.0.0.4", "no..name" // the last fails without a query
	port := "0"
	for _, ip := range []string{self, healthy, broken} {
		l, err := net.Listen("tcp", net.JoinHostPort(ip, port))
		must(t, err)
		t.Cleanup(func() { l.Close() })
		_, port, _ = net.SplitHostPort(l.Addr().String())
		go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if ip == broken {
				http.Error(w, "loading", http.StatusServiceUnavailable)
			}
		}))
	}
	for name, c := range map[string]struct {
		own     string
		names   []string
		refusal string
	}{
		"the others are ready":    {self, []string{healthy, self}, ""},
		"another is not ready":    {self, []string{healthy, broken}, "must not stop now"},
		"a member has no address": {self, []string{healthy, unknown}, "must not stop now"},
		"it is broken itself":     {broken, []string{healthy, unknown}, ""},
		"the group is gone":       {self, []string{unknown, broken}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wait := time.Minute
			if c.refusal != "" {
				wait = 1200 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			defer cancel()
			err := awaitSpare(ctx, net.JoinHostPort(c.own, port), c.names, 200*time.Millisecond)
			if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("got %v, want %q", err, c.refusal)
			}
		})
	}
}
