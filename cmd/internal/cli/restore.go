package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// Restore replaces the keys of a running server with those of a snapshot file. Nothing changes unless
// the whole file is readable. If the server has keys, replace must be true. silence is how long to
// wait for a reply once everything is sent; 0 means no limit.
func (c *Client) Restore(ctx context.Context, name string, replace bool, silence time.Duration, p check.Progress) error {
	keys, err := check.Rehearse(ctx, name, p, func(warning string) { fmt.Fprintf(c.out, "Warning: %s.\n", warning) })
	if err != nil {
		return fmt.Errorf("%w. Nothing was changed", err)
	}
	there, err := c.countKeys(ctx)
	switch {
	case err != nil:
		return err
	case there > 0 && !replace:
		return fmt.Errorf("%s has %d keys, and %s has %d: --replace deletes the server's keys and restores the file's keys. Nothing was changed", c.opts.Addr, there, name, keys)
	case there > 0:
		if _, err := c.conn.Do(ctx, "FLUSHALL"); err != nil {
			return fmt.Errorf("cannot delete the keys of %s: %w. Nothing was changed", c.opts.Addr, err)
		}
	}
	requests, sent := io.Pipe()
	go func() {
		w := bufio.NewWriterSize(sent, 64<<10)
		_, err := check.Restore(name, p, func(words ...[]byte) error {
			_, err := w.Write(resp.AppendRequest(nil, words))
			return err
		})
		if err == nil {
			err = w.Flush()
		}
		sent.CloseWithError(err)
	}()
	quiet := *c
	quiet.out = io.Discard
	err = quiet.Pipe(ctx, requests, silence)
	requests.CloseWithError(io.ErrClosedPipe) // stops the goroutine that reads the file, in case the server closed the connection early
	if err != nil {
		return fmt.Errorf("%s was only partially restored: restore it again with --replace: %w", c.opts.Addr, err)
	}
	fmt.Fprintf(c.out, "Restored %d keys\n", keys)
	return nil
}

// countKeys returns how many keys the server has in all databases.
func (c *Client) countKeys(ctx context.Context) (int64, error) {
	if err := c.connect(ctx); err != nil {
		return 0, err
	}
	v, err := c.conn.Do(ctx, "INFO", "keyspace")
	if err != nil {
		return 0, err
	}
	return resp.ParseInfo(v.Text).KeyCount(), nil
}
