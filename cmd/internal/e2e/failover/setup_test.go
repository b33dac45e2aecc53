package failover

import (
	"context"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// State that a client set through the proxy survives a failover: loaded scripts, keyspace
// notifications and the memory limit.
func TestSetupOutlivesTheMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	c.AwaitHealthy()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	dial := func() *client.Conn {
		return harness.Dial(t, c.Proxy(), client.Options{Timeout: time.Minute})
	}
	app, listener := dial(), dial()
	do := func(words ...string) string {
		t.Helper()
		v, err := app.Do(ctx, words...)
		if err != nil {
			t.Fatalf("%q: %v", words, err)
		}
		return v.Text + strings.Join(v.Strings(), " ")
	}
	loaded := do("SCRIPT", "LOAD", "return 'loaded'")
	do("EVAL", "return 'evaluated'", "0")
	const evaluated = "93663fd5ef955e8a2ca7f51ae1e3b766238304a7"
	do("CONFIG", "SET", "notify-keyspace-events", "Ex")
	do("CONFIG", "SET", "maxmemory", "512mb")
	if _, err := listener.Do(ctx, "PSUBSCRIBE", "__keyevent@0__:expired"); err != nil {
		t.Fatal(err)
	}

	c.Kill(c.Master())
	do("SET", "gone", "1", "PX", "50")
	if got := do("EVALSHA", loaded, "0"); got != "loaded" {
		t.Errorf("the loaded script returns %q", got)
	}
	if got := do("EVALSHA", evaluated, "0"); got != "evaluated" {
		t.Errorf("the evaluated script returns %q", got)
	}
	if got := do("CONFIG", "GET", "maxmemory"); got != "maxmemory 536870912" {
		t.Errorf("the limit is %q", got)
	}
	event, err := listener.Receive(ctx)
	if err != nil || strings.Join(event.Strings(), " ") != "pmessage __keyevent@0__:expired __keyevent@0__:expired gone" {
		t.Errorf("the listener hears %q, %v", event.Strings(), err)
	}
}
