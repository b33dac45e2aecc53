package harness

import (
	"context"
	"fmt"
	"testing"
	"time"

	"holdfast/cmd/internal/load"
)

// StartLoad starts a verified load on new keys, whose names begin with o.Prefix. It ends with the test at the latest.
func StartLoad(t *testing.T, o load.VerifiedOptions) *load.Verified {
	t.Helper()
	o.Prefix += fmt.Sprint("load", time.Now().UnixNano())
	v, err := load.StartVerified(t.Context(), o)
	Must(t, err)
	t.Cleanup(func() { v.Stop() })
	return v
}

// AwaitWrites waits until n more writes of a load are acknowledged.
func AwaitWrites(t *testing.T, v *load.Verified, n int64) {
	t.Helper()
	goal := v.Written() + n
	Await(t, 30*time.Second, "the clients write", func() error {
		if missing := goal - v.Written(); missing > 0 {
			return fmt.Errorf("%d writes are missing", missing)
		}
		return nil
	})
}

// UnderLoad runs event under a new load, waits for n writes before and after it, and ends with FinishLoad.
func UnderLoad(t *testing.T, what string, o load.VerifiedOptions, n int64, event func()) {
	t.Helper()
	v := StartLoad(t, o)
	AwaitWrites(t, v, n)
	event()
	AwaitWrites(t, v, n)
	FinishLoad(t, what, v)
}

// FinishLoad stops a load and audits it. The test ends if a client has seen an error, or the audit is not clean.
func FinishLoad(t *testing.T, what string, v *load.Verified) {
	t.Helper()
	result := v.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), Patience*time.Minute)
	defer cancel()
	audit, err := v.Audit(ctx)
	Must(t, err)
	pause := result.WritePause
	if result.Writes == 0 {
		pause = result.ReadPause
	}
	t.Logf("%s: pause %v, errors %v; %v", what, pause.Round(time.Millisecond), result.Errors, audit)
	if !audit.Clean() || len(result.Errors) > 0 {
		t.Fatalf("%s: the clients were affected: %v %v", what, result.Errors, audit.Examples)
	}
}
