package scriptqueue

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"holdfast/backend/netio/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newQueue makes a queue for a test, and a channel of what it reports.
func newQueue(t *testing.T) (*Queue, <-chan string) {
	reports := make(chan string, 2*maxAttempts)
	q := New(slog.New(slog.DiscardHandler), func(event, text string) { reports <- event + " " + text })
	t.Cleanup(q.Close)
	return q, reports
}

func (q *Queue) isEmpty() bool { return len(q.Jobs()) == 0 }

func TestArguments(t *testing.T) {
	q, _ := newQueue(t)
	file := filepath.Join(t.TempDir(), "said")
	q.Add("/bin/sh", "-c", `printf '<%s>' "$@" > "$0"`, file, "+sdown", "master m 10.0.0.1 6379", "")
	testkit.Eventually(t, "the end of the script", q.isEmpty)
	if got, err := os.ReadFile(file); string(got) != "<+sdown><master m 10.0.0.1 6379><>" {
		t.Errorf("the script was called with %s, %v", got, err)
	}
}

// Only exit status 1 and signals have a script called again.
func TestAttempts(t *testing.T) {
	for script, want := range map[string]struct {
		calls  int
		report string
	}{
		"exit 0":        {1, ""},
		"exit 1":        {maxAttempts, "-script-error /bin/sh 0 1"},
		"exit 2":        {1, "-script-error /bin/sh 0 2"},
		"kill -TERM $$": {maxAttempts, "-script-error /bin/sh 15 0"},
		"[ -s $0.2 ] || { echo >> $0.2; exit 1; }": {2, ""},
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			q, reports := newQueue(t)
			q.retryDelay = time.Microsecond
			file := filepath.Join(t.TempDir(), "calls")
			q.Add("/bin/sh", "-c", "echo >> $0; "+script, file)
			testkit.Eventually(t, "the last attempt", q.isEmpty)
			if calls, err := os.ReadFile(file); len(calls) != want.calls {
				t.Errorf("%d calls, want %d; %v", len(calls), want.calls, err)
			}
			if want.report == "" && len(reports) > 0 || want.report != "" && <-reports != want.report {
				t.Errorf("the queue did not report %q", want.report)
			}
		})
	}
}

// The pauses grow from half a minute to over two hours.
func TestPauseBeforeAnotherAttempt(t *testing.T) {
	q, _ := newQueue(t)
	q.Add("/bin/sh", "-c", "exit 1")
	testkit.Eventually(t, "the end of the first attempt", func() bool { return q.Jobs()[0].Attempts == 1 && !q.Jobs()[0].Running })
	if left := time.Until(q.Jobs()[0].At); left > RetryDelay || left < RetryDelay/2 {
		t.Errorf("the second attempt comes after %v", left)
	}
}

func TestScriptThatIsNone(t *testing.T) {
	q, reports := newQueue(t)
	for _, path := range []string{filepath.Join(t.TempDir(), "absent"), "sh"} { // PATH is not searched
		q.Add(path)
		if got := <-reports; got != "-script-error "+path+" 0 2" {
			t.Errorf("reported: %s", got)
		}
	}
	testkit.Eventually(t, "an empty queue", q.isEmpty)
}

// lasting is a script that does not end, and whose child does not either. lives returns once both run, and ended when none
// of them is left.
func lasting(t *testing.T) (args []string, lives func() (ended func())) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"-c", "exec 3> $0; sleep 1000 & echo >&3; wait", pipe}, func() func() {
		r, err := os.Open(pipe)
		if err == nil {
			_, err = r.Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		return func() {
			io.Copy(io.Discard, r) // both hold the other end
			r.Close()
		}
	}
}

func TestScriptThatDoesNotEnd(t *testing.T) {
	testkit.Slow(t)
	q, reports := newQueue(t)
	q.maxRuntime, q.retryDelay = time.Second, time.Microsecond // a busy machine may need a second attempt
	args, lives := lasting(t)
	q.Add("/bin/sh", args...)
	ended := lives()
	ended()
	if got := <-reports; !strings.HasPrefix(got, "-script-timeout /bin/sh ") {
		t.Errorf("reported: %s", got)
	}
}

func TestCloseKills(t *testing.T) {
	q, reports := newQueue(t)
	args, lives := lasting(t)
	q.Add("/bin/sh", args...)
	ended := lives()
	q.Close()
	ended()
	q.Add("/bin/sh", args...) // nothing starts any more
	if jobs := q.Jobs(); slices.ContainsFunc(jobs, func(j Job) bool { return j.Running }) || len(reports) > 0 {
		t.Errorf("after Close: %+v, %d reports", jobs, len(reports))
	}
}

// Sixteen run at a time, oldest first. When too many wait, the oldest of those that wait goes.
func TestBounds(t *testing.T) {
	q, _ := newQueue(t)
	const tooMany = 3
	for i := range maxJobs + tooMany {
		q.Add("/bin/sh", "-c", "sleep 1000", fmt.Sprint(i))
	}
	jobs := q.Jobs()
	if len(jobs) != maxJobs {
		t.Errorf("%d jobs", len(jobs))
	}
	for i, j := range jobs {
		call := i
		if i >= maxRunning {
			call += tooMany
		}
		if j.Running != (i < maxRunning) || j.Argv[3] != fmt.Sprint(call) {
			t.Errorf("job %d is call %s, running: %v", i, j.Argv[3], j.Running)
		}
	}
}
