package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/poll"
)

// TopOptions are the settings of holdfast top.
type TopOptions struct {
	Interval      time.Duration
	ByBytes, JSON bool
	Screen        func() (width, height int, err error) // the size of the terminal; nil: print one measurement
}

// topTimeout is how much longer than its interval a measurement may take.
const topTimeout = 15 * time.Second

// Top shows who causes the load. After its first measurement, the live view survives errors.
func (c *Client) Top(ctx context.Context, o TopOptions) error {
	if o.Screen != nil {
		fmt.Fprintf(c.out, "Measuring for %v … Type q to quit.\n", o.Interval)
	}
	t, err := c.measure(ctx, o)
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return err
	case o.Screen != nil:
		for ; ctx.Err() == nil; t, err = c.measure(ctx, o) {
			width, height, _ := o.Screen()
			fmt.Fprint(c.out, topScreen(t, err, cmp.Or(width, 80), cmp.Or(height, 24)))
			if err != nil {
				c.Close()
				poll.Sleep(ctx, time.Second)
			}
		}
		return nil
	case o.JSON:
		err = json.NewEncoder(c.out).Encode(t)
	default:
		_, err = fmt.Fprint(c.out, topTables(t, 10, 120))
	}
	if len(t.Missing) > 0 {
		return errors.New("the measurement lacks some proxies")
	}
	return err
}

// measure runs one measurement. The proxies end it themselves, so nothing stays on if this process is killed.
func (c *Client) measure(ctx context.Context, o TopOptions) (t protocol.Top, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.Interval+topTimeout)
	defer cancel()
	if err := c.connect(ctx); err != nil {
		return t, err
	}
	conn, id := c.conn, rand.Text()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // only Close interrupts a blocked read
	v, err := conn.Do(ctx, "HOLDFAST.TOP", "START", id, fmt.Sprint(o.Interval.Milliseconds()))
	if strings.HasPrefix(v.Text, "ERR unknown command") && strings.Contains(v.Text, "HOLDFAST.TOP") {
		return t, fmt.Errorf("%s is not a proxy of Holdfast 0.3.0 or later: name one with -h and -p", c.opts.Addr)
	} else if err != nil {
		return t, err
	}
	poll.Sleep(ctx, o.Interval)
	if v, err = conn.Do(ctx, "HOLDFAST.TOP", "GET", id); err != nil {
		return t, err
	}
	if err = json.Unmarshal([]byte(v.Text), &t); o.ByBytes {
		for _, rows := range [][]protocol.TopRow{t.Users, t.Clients, t.Keys} {
			slices.SortStableFunc(rows, func(a, b protocol.TopRow) int { return cmp.Compare(b.Bytes, a.Bytes) })
		}
	}
	return t, err
}
