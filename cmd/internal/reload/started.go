package reload

import (
	"context"
	"errors"
	"time"
)

// startWait is how long a new process may take to open its reload socket.
const startWait = 10 * time.Second

// AskChild is like Ask, for a component that may have just started. It waits for the reload socket and
// never sends SIGHUP, which would terminate a process that has no handler yet.
func AskChild(ctx context.Context, pid int) error {
	for deadline := time.Now().Add(startWait); ctx.Err() == nil && time.Now().Before(deadline); time.Sleep(acceptRetry) {
		if conn := dial(pid); conn != nil {
			return awaitOutcome(ctx, conn)
		}
	}
	return errors.New("the process takes no reload requests, because it is starting or stopping: try again")
}
