package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
)

// Stat prints a line about the server's load at every interval until ctx is done.
func (c *Client) Stat(ctx context.Context, interval time.Duration) error {
	before := int64(0)
	for line := 0; ; line++ {
		if err := c.connect(ctx); err != nil {
			return err
		}
		v, err := c.conn.Do(ctx, "INFO")
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if line%20 == 0 {
			fmt.Fprintln(c.out, "------- data ------ --------------------- load -------------------- - child -\n"+
				"keys       mem      clients blocked requests            connections          ")
		}
		before = c.statLine(v.Text, before, line == 0)
		if !poll.Sleep(ctx, interval) {
			return nil
		}
	}
}

func (c *Client) statLine(info string, before int64, first bool) (requests int64) {
	f := resp.ParseInfo(info)
	requests = f.Int("total_commands_processed")
	delta := requests - before
	if first {
		delta = 0
	}
	child := ""
	switch {
	case f["rdb_bgsave_in_progress"] == "1":
		child = "SAVE"
	case f["aof_rewrite_in_progress"] == "1":
		child = "AOF"
	}
	fmt.Fprintf(c.out, "%-11d%-9s%-8d%-8d%-20s%-12d%s\n", f.KeyCount(), view.Size(f.Int("used_memory")), f.Int("connected_clients"),
		f.Int("blocked_clients"), fmt.Sprintf("%d (+%d)", requests, delta), f.Int("total_connections_received"), child)
	return requests
}

// Latency measures PING latency 100 times a second until ctx is done, starting a new line after each window
// (never, if window is 0). For machine-readable output it measures for one second and prints min, max and avg
// in ms and the sample count.
func (c *Client) Latency(ctx context.Context, window time.Duration) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	bare := c.opts.Output != ForPeople
	var s samples
	for began := time.Now(); ctx.Err() == nil; {
		at := time.Now()
		if _, err := c.conn.Do(ctx, "PING"); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		s.add(time.Since(at))
		since := time.Since(began)
		switch {
		case bare && since >= time.Second:
			c.print(nil, s.value())
			return nil
		case !bare:
			fmt.Fprintf(c.out, "\r\x1b[2Kmin: %s, max: %s, avg: %s (%d samples)", millis(s.min), millis(s.max), millis(s.mean()), s.count)
			if window > 0 && since >= window {
				fmt.Fprintf(c.out, " -- %.2f seconds range\n", since.Seconds())
				s, began = samples{}, time.Now()
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

// samples accumulates latency measurements.
type samples struct {
	min, max, sum time.Duration
	count         int
}

func (s *samples) add(d time.Duration) {
	if s.count == 0 || d < s.min {
		s.min = d
	}
	s.max, s.sum = max(s.max, d), s.sum+d
	s.count++
}

func (s *samples) mean() time.Duration { return s.sum / time.Duration(max(s.count, 1)) }

func (s *samples) value() resp.Value {
	text := strings.Join([]string{millis(s.min), millis(s.max), millis(s.mean()), strconv.Itoa(s.count)}, " ")
	return resp.Value{Kind: '+', Text: text}
}

func millis(d time.Duration) string { return fmt.Sprintf("%.2f", float64(d.Microseconds())/1000) }
