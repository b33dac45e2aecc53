package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

func wantInfoInts(t *testing.T, p *process, want map[string]int64) {
	t.Helper()
	for field, n := range want {
		if got := int64(infoInt(t, p, field)); got != n {
			t.Errorf("%s is %d, want %d", field, got, n)
		}
	}
}

func TestClientKillByAge(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	w := p.wire()
	w.command("CLIENT KILL MAXAGE 0", "CLIENT KILL MAXAGE x", "CLIENT KILL MAXAGE 9223372036854775807", "SUBSCRIBE c")
	w.expect("-ERR maxage should be greater than 0\r\n-ERR maxage is not an integer or out of range\r\n:0\r\n")
	w.expect("*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
	testkit.Eventually(t, "the subscriber is old enough", func() bool { return p.must("CLIENT KILL TYPE pubsub MAXAGE 1").Int == 1 })
	w.ended()
}

func TestInfoCountsWatchersAndSubscribers(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	w := p.wire()
	w.command("WATCH b c", "SUBSCRIBE c")
	w.expect("+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
	p.must("WATCH a b a")
	wantInfoInts(t, p, map[string]int64{"pubsub_clients": 1, "watching_clients": 2, "total_watched_keys": 3})
	if got := p.must("CLIENT INFO").Text; !strings.Contains(got, " multi=-1 watch=2 ") {
		t.Errorf("CLIENT INFO: %s", got)
	}
}

func TestInfoCountsLimitsReached(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--client-query-buffer-limit", "1mb", "--client-output-buffer-limit", "normal 100kb 0 0")
	for i := range 503 {
		p.must(fmt.Sprintf("EVAL return(%d) 0", i))
	}
	queuer, half := p.dial(p.port), strings.Repeat("v", 600<<10)
	for _, request := range [][]string{{"MULTI"}, {"SET", "a", half}, {"SET", "b", half}} {
		_, _ = queuer.Do(t.Context(), request...) // the node may close the connection before the last reply
	}
	cut(t, queuer)
	p.must("SADD s member")
	p.wire().command("SRANDMEMBER s -10000000")
	testkit.Eventually(t, "the reader is closed", func() bool { return infoInt(t, p, "client_output_buffer_limit_disconnections") > 0 })
	want := map[string]int64{"evicted_scripts": 3, "client_query_buffer_limit_disconnections": 1, "client_output_buffer_limit_disconnections": 1}
	wantInfoInts(t, p, want)
	p.must("CONFIG RESETSTAT")
	for field := range want {
		want[field] = 0
	}
	wantInfoInts(t, p, want)
}

func TestScriptsHaveAClock(t *testing.T) {
	t.Parallel()
	w := begin(t, t.TempDir()).wire()
	w.command(`EVAL "local t = os.clock() while os.clock() <= t do end return {next(os), next(os, 'clock') == nil}" 0`)
	w.expect("*2\r\n$5\r\nclock\r\n:1\r\n")
}
