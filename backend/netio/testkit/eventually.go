// Package testkit holds the helpers that the tests of every component share:
// waiting for a condition or a reply, exchanging exact bytes with a server, and
// deciding whether a test runs. Only tests and other test helpers import it.
package testkit

import (
	"errors"
	"testing"
	"time"
)

// Timeout is how long Eventually waits. It is generous because only a failing
// test reaches it, and the machine may be busy.
const Timeout = time.Minute

// The polling interval grows with the time already spent, so that short waits
// end promptly and long ones use little CPU.
const (
	minInterval = time.Millisecond
	maxInterval = 20 * time.Millisecond
)

var errFalse = errors.New("the condition is still false")

// Eventually polls cond until it returns true, and fails the test after
// Timeout. what describes the condition, as in "the replica is online".
func Eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	Within(t, Timeout, what, func() error {
		if !cond() {
			return errFalse
		}
		return nil
	})
}

// Within polls check until it returns nil. After timeout it fails the test with
// the last error.
func Within(t testing.TB, timeout time.Duration, what string, check func() error) {
	t.Helper()
	for start := time.Now(); ; {
		elapsed := time.Since(start) // read first, so the last check starts after the deadline
		err := check()
		if err == nil {
			return
		}
		if elapsed > timeout {
			t.Fatalf("timed out after %v waiting until %s: %v", timeout, what, err)
		}
		time.Sleep(min(max(elapsed/10, minInterval), maxInterval))
	}
}
