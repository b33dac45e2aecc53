package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// Restore replaces the keys of a running server with those of a snapshot file, or of standard input if
// name is "-". Nothing changes until a complete copy of the input has been verified. If the server has
// keys, replace must be true. silence is how long to wait for a reply once everything is sent; 0 means
// no limit.
func (c *Client) Restore(ctx context.Context, name string, replace bool, silence time.Duration, p check.Progress) error {
	snapshot, err := copySnapshot(ctx, name)
	if err != nil {
		return unchanged(err)
	}
	defer snapshot.close()
	found, err := c.verify(ctx, snapshot, p)
	if err != nil {
		return unchanged(err)
	}
	there, err := c.countKeys(ctx)
	if err != nil {
		return err
	}
	if there > 0 && !replace {
		return unchanged(fmt.Errorf("%s has %d keys, and %s has %d: --replace deletes the server's keys and restores the file's keys", c.opts.Addr, there, snapshot.name, found.keys))
	}
	if err := c.checkTarget(ctx, found); err != nil {
		return unchanged(fmt.Errorf("%s cannot load %s: %w", c.opts.Addr, snapshot.name, err))
	}
	if there > 0 {
		if err := c.flush(ctx); err != nil {
			return err
		}
	}
	if err := c.load(ctx, snapshot, silence, p); err != nil {
		return fmt.Errorf("%s was only partially restored: restore it again with --replace: %w", c.opts.Addr, err)
	}
	fmt.Fprintf(c.out, "Restored %d keys\n", found.keys)
	return nil
}

func unchanged(err error) error { return fmt.Errorf("%w. Nothing was changed", err) }

// contents summarizes a snapshot.
type contents struct {
	keys   int
	sample string // one of the keys
	lastDB int    // the highest database
}

// verify reads the whole snapshot, and prints its warnings.
func (c *Client) verify(ctx context.Context, snapshot *snapshotCopy, p check.Progress) (found contents, err error) {
	found.keys, err = snapshot.requests(p, func(words ...[]byte) error {
		if string(words[0]) == "SELECT" {
			db, _ := strconv.Atoi(string(words[1]))
			found.lastDB = max(found.lastDB, db)
		} else if string(words[0]) == "RESTORE" && found.sample == "" {
			found.sample = string(words[1])
		}
		return ctx.Err()
	}, func(warning string) { fmt.Fprintf(c.out, "Warning: %s.\n", warning) })
	return found, err
}

// checkTarget returns an error if the server lacks a database of the snapshot, or would not execute RESTORE.
// After a failed SELECT, the keys would go to the wrong database.
func (c *Client) checkTarget(ctx context.Context, found contents) error {
	if found.keys == 0 {
		return nil
	}
	for _, db := range []int{found.lastDB, c.opts.DB} {
		if _, err := c.conn.Do(ctx, "SELECT", strconv.Itoa(db)); err != nil {
			return fmt.Errorf("SELECT %d: %w", db, err)
		}
	}
	// This request is invalid, so it changes nothing. Other errors, such as OOM, may end with the deletion.
	v, err := c.conn.Do(ctx, "RESTORE", found.sample, "-1", "")
	if v.Kind == 0 || strings.HasPrefix(v.Text, "NOPERM") || strings.HasPrefix(v.Text, "ERR unknown command") {
		return fmt.Errorf("RESTORE: %w", err)
	}
	return nil
}

// flush deletes the keys of all databases.
func (c *Client) flush(ctx context.Context) error {
	switch v, err := c.conn.Do(ctx, "FLUSHALL"); {
	case err == nil:
		return nil
	case v.Kind == 0 || strings.HasPrefix(v.Text, "UNKNOWN"):
		return fmt.Errorf("the keys of %s may have been deleted, and none was restored: restore it again with --replace: %w", c.opts.Addr, err)
	default:
		return unchanged(fmt.Errorf("cannot delete the keys of %s: %w", c.opts.Addr, err))
	}
}

// load sends the snapshot's keys and functions to the server.
func (c *Client) load(ctx context.Context, snapshot *snapshotCopy, silence time.Duration, p check.Progress) error {
	requests, sent := io.Pipe()
	defer requests.Close() // stops the goroutine, in case the server closed the connection early
	go func() {
		w := bufio.NewWriterSize(sent, 64<<10)
		_, err := snapshot.requests(p, func(words ...[]byte) error {
			_, err := w.Write(resp.AppendRequest(nil, words))
			return err
		}, func(string) {})
		if err == nil {
			err = w.Flush()
		}
		sent.CloseWithError(err)
	}()
	quiet := *c
	quiet.out = io.Discard
	return quiet.Pipe(ctx, requests, silence)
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
