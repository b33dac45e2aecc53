// Package scriptqueue runs operator scripts in the background.
//
// Add queues a job and returns. Jobs start in order, a few at a time, each in its own goroutine. A script
// that runs too long is killed. A script that was killed or exited with status 1 is retried later. The
// limits are those of Redis Sentinel (sentinel.c).
//
// Execution is not guaranteed: a full queue drops its oldest job, and Close cancels all jobs.
package scriptqueue

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	maxJobs     = 256 // limit on waiting and running jobs together
	maxRunning  = 16
	maxAttempts = 10

	// MaxRuntime is how long a script may run.
	MaxRuntime = time.Minute
	// RetryDelay is the pause before a script is called again. It doubles with each further attempt.
	RetryDelay = 30 * time.Second
)

// Job is one call of a script.
type Job struct {
	Argv     []string
	Running  bool
	PID      int       // the script's process ID; 0 unless it is running
	At       time.Time // start time of a running job, or earliest start of a waiting job; zero means immediately
	Attempts int       // number of times it was started
}

// Queue runs scripts in the background and retries those that fail. It is safe for concurrent use.
type Queue struct {
	log        *slog.Logger
	report     func(event, text string)
	maxRuntime time.Duration
	retryDelay time.Duration

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	started sync.WaitGroup // the goroutines that run scripts

	mu      sync.Mutex
	jobs    []*Job // in the order of Add
	running int
}

// New returns an empty queue. It reports scripts that failed or were killed as the events -script-error and
// -script-timeout, with Redis's wording.
func New(log *slog.Logger, report func(event, text string)) *Queue {
	q := &Queue{log: log, report: report, maxRuntime: MaxRuntime, retryDelay: RetryDelay}
	q.ctx, q.cancel = context.WithCancel(context.Background())
	return q
}

// Add queues a script with the given arguments.
func (q *Queue) Add(path string, args ...string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.jobs = append(q.jobs, &Job{Argv: append([]string{path}, args...)})
	if len(q.jobs) > maxJobs {
		oldest := slices.IndexFunc(q.jobs, func(j *Job) bool { return !j.Running })
		q.log.Warn("The script queue is full: dropping the oldest job, so this script call will not run", "call", q.jobs[oldest].Argv)
		q.jobs = slices.Delete(q.jobs, oldest, oldest+1)
	}
	q.startDue()
}

// Jobs returns the calls that wait or run, oldest first.
func (q *Queue) Jobs() []Job {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := make([]Job, len(q.jobs))
	for i, j := range q.jobs {
		all[i] = *j
	}
	return all
}

// Close kills the scripts that run, and returns when they have ended. Those that wait are not called any more.
func (q *Queue) Close() {
	q.mu.Lock()
	q.cancel()
	q.mu.Unlock()
	q.started.Wait()
}

// startDue starts the jobs that are due, up to the concurrency limit. The caller must hold mu.
func (q *Queue) startDue() {
	now := time.Now()
	for _, j := range q.jobs {
		if q.running == maxRunning || q.ctx.Err() != nil {
			return
		}
		if j.Running || now.Before(j.At) {
			continue
		}
		j.Running, j.At = true, now
		j.Attempts++
		q.running++
		q.started.Go(func() { q.run(j) })
	}
}

// run calls a job's script once, and then removes the job or has it called again later.
func (q *Queue) run(j *Job) {
	e := q.call(j)
	again := e.wantsRetry() && j.Attempts < maxAttempts
	if !again && e != (ending{}) && q.ctx.Err() == nil {
		q.report("-script-error", fmt.Sprintf("%s %d %d", j.Argv[0], e.signal, e.status))
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running--
	j.Running, j.PID = false, 0
	if again {
		delay := q.retryDelay << (j.Attempts - 1)
		j.At = time.Now().Add(delay)
		time.AfterFunc(delay, q.wake)
	} else {
		q.jobs = slices.DeleteFunc(q.jobs, func(other *Job) bool { return other == j })
	}
	q.startDue()
}

// wake starts the jobs whose retry delay has passed.
func (q *Queue) wake() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.startDue()
}
