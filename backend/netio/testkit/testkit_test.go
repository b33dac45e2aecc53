package testkit

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// recorder records how a helper ends a test.
type recorder struct {
	testing.TB
	result string
}

func (r *recorder) Fatalf(format string, args ...any) { r.end("fail: "+format, args) }
func (r *recorder) Skipf(format string, args ...any)  { r.end("skip: "+format, args) }

func (r *recorder) end(format string, args []any) {
	r.result = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func outcome(t *testing.T, test func(testing.TB)) string {
	r := &recorder{t, "pass"}
	var done sync.WaitGroup
	done.Go(func() { test(r) })
	done.Wait()
	return r.result
}

func TestMissingProgramSkipsUnlessRequired(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("HOLDFAST_EXCUSE", "lua,s3")
	for _, c := range []struct{ program, required, want string }{
		{"redis-cli", "", "skip"},
		{"redis-cli", "python-redis", "skip"},
		{"redis-cli", "lua,redis", "fail"},
		{"haproxy", "haproxy", "fail"},
		{"haproxy", "all", "fail"},
		{"versitygw", "all", "skip"},
		{"versitygw", "all,s3", "fail"},
		{"/bin/sh", "redis", "pass"},
	} {
		t.Setenv("HOLDFAST_REQUIRE", c.required)
		if got := outcome(t, func(t testing.TB) { RequireProgram(t, c.program) }); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestPolling(t *testing.T) {
	calls := 0
	Eventually(t, "the third call", func() bool { calls++; return calls == 3 })
	if calls != 3 {
		t.Errorf("%d calls, want 3", calls)
	}
	got := outcome(t, func(t testing.TB) { Within(t, 0, "it is up", func() error { return errors.New("refused") }) })
	if want := "fail: timed out after 0s waiting until it is up: refused"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
