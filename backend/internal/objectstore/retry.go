package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"regexp"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
)

// For how long a request is repeated, from its first failure on.
const (
	briefWait   = time.Second      // by a node, which reports the failure and tries again
	partWait    = 20 * time.Second // if giving up wastes the other parts of an upload
	commandWait = 5 * time.Minute  // by a command, which would lose all its work
)

const firstPause, longestPause = 100 * time.Millisecond, 3 * time.Second // the client adds a random pause

// retrier repeats the requests to one service.
type retrier struct {
	progress io.Writer    // is told why requests wait; may be nil
	told     atomic.Int64 // the second in which it was last told
	answered atomic.Bool  // the service has replied before, so the endpoint is not mistyped
}

// retry calls request until it succeeds, fails for good, or has failed for the duration wait.
func (r *retrier) retry(ctx context.Context, wait time.Duration, request func() error) error {
	err := request()
	for began, pause := time.Now(), firstPause; err != nil && time.Since(began)+pause < r.limit(err, wait); pause = min(2*pause, longestPause) {
		if now := time.Now().Unix(); r.progress != nil && pause > time.Second && r.told.Swap(now) != now {
			fmt.Fprintf(r.progress, "Waiting for the store, for up to %v: %v\n", r.limit(err, wait), explainFailure(err))
		}
		select {
		case <-time.After(pause):
			err = request()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// transient matches the statuses and the codes of a busy service.
var transient = regexp.MustCompile(`^(408|429|499|50[0234]|52.) |SlowDown|Throttl|RequestTimeout|RequestLimit|InternalError|OperationAborted`).MatchString

// limit returns how much of wait an error deserves.
func (r *retrier) limit(err error, wait time.Duration) time.Duration {
	switch refusal := minio.ToErrorResponse(err); {
	case transient(fmt.Sprint(refusal.StatusCode, " ", refusal.Code)):
		return wait
	case refusal.Region != "": // once, because the client may just have learned the region
		return 3 * firstPause
	case errors.Is(err, errStalled) && wait < stallTimeout: // the stall has used up the time
	case r.answered.Load() && (is[*url.Error](err) || is[*net.OpError](err) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errStalled)):
		return wait
	case hungUp(err) || errors.Is(err, syscall.ECONNRESET): // an overloaded service, or one of another kind
		return min(wait, partWait)
	}
	return 0
}
