package restore

import (
	"context"
	"errors"
	"fmt"
	"math"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
)

// BackUp makes the master store a new snapshot in its continuous backup, and prints what restores it. Like a restore,
// it continues through a failover, and it gives a failing store as long.
func BackUp(ctx context.Context, o Options) error {
	l := newLink(o)
	defer l.close()
	l.retryFor = retryAfterChange
	for after := int64(math.MaxInt64); ; poll.Sleep(ctx, retryPause) {
		reply, err := l.do(ctx, anyDB, "BGSAVE", "BACKUP", fmt.Sprint(after))
		switch after = reply.Int; {
		case isError(reply, "ERR syntax", "ERR unknown", "ERR wrong number"):
			return fmt.Errorf("%s cannot back up on request: connect to the endpoint of a Holdfast group whose master runs 0.3.0 or later", o.Server.Addr)
		case err != nil && ctx.Err() != nil && !errors.As(err, new(resp.Error)):
			return errors.New("stopped waiting before the snapshot was stored: see holdfast status, or raise --timeout")
		case err != nil:
			return err
		case reply.Kind == '+':
			_, err = fmt.Fprintln(o.Out, "Stored a snapshot of", reply.Text)
			return err
		}
	}
}
