package admin

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

func get(t *testing.T, url string) (status int, text string) {
	t.Helper()
	reply, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	b, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply.StatusCode, string(b)
}

func TestServer(t *testing.T) {
	var trouble error
	o := Options{
		Addr: "127.0.0.1:0", Part: "node", Log: slog.New(slog.DiscardHandler), Health: func() error { return trouble },
		Metrics: Collect(func(m Metrics) { m.Flag(Desc("holdfast_test", "A test."), true) }),
		Pages:   map[string]http.HandlerFunc{"/{$}": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "a page") }},
	}
	s, err := Start(o)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	check := func(path string, status int, want string) {
		t.Helper()
		if got, text := get(t, "http://"+s.Addr()+path); got != status || !strings.Contains(text, want) {
			t.Errorf("%s: %d %s", path, got, text)
		}
	}
	check("/", http.StatusOK, "a page")
	check("/metrics", http.StatusOK, "\nholdfast_test 1\n")
	check("/metrics", http.StatusOK, `part="node"`)
	check("/healthz", http.StatusOK, "ok")
	trouble = errors.New("no master")
	check("/healthz", http.StatusServiceUnavailable, "no master")
	check("/nosuch", http.StatusNotFound, "")
	o.Addr = s.Addr()
	if _, err := Start(o); err == nil {
		t.Error("two servers at one address")
	}
	s.Close() // a second Close, as after a failed start
}

func TestNoAddress(t *testing.T) {
	s, err := Start(Options{})
	if s != nil || err != nil || s.Addr() != "" {
		t.Errorf("%v at %q, %v", s, s.Addr(), err)
	}
	s.Close()
}
