package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
)

// patience says for how long a request is repeated, from its first failure on.
type patience struct {
	wait       time.Duration
	objectWait time.Duration // if one object fails while the service works
}

var (
	nodePatience    = patience{time.Second, 5 * time.Second}      // a node reports the failure, and tries again
	commandPatience = patience{5 * time.Minute, 30 * time.Second} // a command would lose all its work
)

const (
	partWait     = 20 * time.Second       // replaces wait if giving up wastes the other parts of an upload
	firstPause   = 100 * time.Millisecond // the client adds a random pause
	longestPause = 3 * time.Second
)

// retrier repeats the requests to one service.
type retrier struct {
	patience
	progress io.Writer    // is told why requests wait; may be nil
	told     atomic.Int64 // when it was last told, in units of longestPause
	answered atomic.Bool  // the service has replied before, so the endpoint is not mistyped
}

// retry calls request until it succeeds, fails for good, or has failed for the duration wait.
func (r *retrier) retry(ctx context.Context, wait time.Duration, request func() error) error {
	return r.repeat(ctx, request, func(err error) time.Duration { return r.limit(err, wait) })
}

// retryUpload is retry for the requests of an upload. Services and proxies answer a body that was cut or damaged on its
// way with the status 400 and many different codes, so that status is temporary unless its code has a known remedy.
func (r *retrier) retryUpload(ctx context.Context, wait time.Duration, request func() error) error {
	return r.repeat(ctx, request, func(err error) time.Duration {
		if refusal := minio.ToErrorResponse(err); refusal.StatusCode == 400 && remedies[refusal.Code] == "" {
			return wait
		} else if wait == partWait { // a few attempts after any error cost less than the other parts
			return max(r.limit(err, wait), longestPause)
		}
		return r.limit(err, wait)
	})
}

// repeat calls request until it succeeds, or has failed for as long as limit allows for its last error.
func (r *retrier) repeat(ctx context.Context, request func() error, limit func(error) time.Duration) error {
	err := request()
	began := time.Now()
	for pause := firstPause; err != nil && ctx.Err() == nil; pause = min(2*pause, longestPause) {
		waited, allowed := time.Since(began), limit(err)
		if waited+pause >= allowed {
			break
		}
		now := time.Now().UnixNano() / int64(longestPause)
		if r.progress != nil && waited > time.Second && r.told.Swap(now) != now {
			fmt.Fprintf(r.progress, "Waiting for the store, for up to %v: %v\n", (allowed - waited).Round(time.Second), explainFailure(err))
		}
		select {
		case <-time.After(pause):
			err = request()
		case <-ctx.Done():
		}
	}
	return err
}

// limit returns how much of wait an error deserves.
func (r *retrier) limit(err error, wait time.Duration) time.Duration {
	switch refusal := minio.ToErrorResponse(err); {
	case throttled(err), slices.Contains(faultStatuses, refusal.StatusCode), slices.Contains(faultCodes, refusal.Code):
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

// The replies for a temporary fault. 499 is from nginx, and those above 519 are from Cloudflare.
var (
	faultStatuses = []int{408, 499, 500, 502, 504, 520, 521, 522, 523, 524}
	faultCodes    = []string{"RequestTimeout", "RequestLimitExceeded", "InternalError", "OperationAborted"}
)

// throttled reports whether the service asks for fewer requests.
func throttled(err error) bool {
	r := minio.ToErrorResponse(err)
	return r.StatusCode == 429 || r.StatusCode == 503 || r.Code == "SlowDown" || strings.Contains(r.Code, "Throttl")
}
