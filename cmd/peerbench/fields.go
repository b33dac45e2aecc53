package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/poll"
)

// fieldsOptions is the command line of peerbench fields.
type fieldsOptions struct {
	options
	fields      int
	hashes      []int
	ttl, spread time.Duration
}

func fieldsCommand() *cobra.Command {
	o := &fieldsOptions{options: options{server: "valkey-server"}}
	cmd := o.command("fields", "Compare a node with a server on hash fields that expire together", o.run)
	f := cmd.Flags()
	f.Lookup("server").Usage += " and support HSETEX"
	f.IntVar(&o.fields, "fields", 1_000_000, "fields in all hashes together")
	f.IntSliceVar(&o.hashes, "hashes", []int{1, 1000, 100_000, 1_000_000}, "numbers of hashes to divide the fields among")
	f.DurationVar(&o.ttl, "ttl", 10*time.Second, "time from the first write until the fields expire")
	f.DurationVar(&o.spread, "spread", 0, "delay each field's expiry by a random time up to this")
	return cmd
}

// fieldsSample is what it costs one server to store and expire all fields.
type fieldsSample struct {
	resident      int64         // bytes of the whole process while it holds the fields
	write, expire time.Duration // CPU time
	longest       time.Duration // slowest reply while the fields were being deleted
}

// run prints a Markdown table with one row for each number of hashes.
func (o *fieldsOptions) run(ctx context.Context, w io.Writer) error {
	pair, err := o.pair(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%s\n%d fields; each cell is node / server\n\n", machine(), o.fields)
	fmt.Fprintln(w, "| hashes | bytes per field | CPU to write, ms | CPU to expire, ms | slowest reply, ms |\n|---|---|---|---|---|")
	for _, hashes := range o.hashes {
		if hashes < 1 || hashes > o.fields || o.spread < 0 {
			return errors.New("--hashes must be between 1 and --fields, and --spread must not be negative")
		}
		samples, err := takeFreshTurns(ctx, fmt.Sprint(hashes, " hashes"), pair, 1, func(ctx context.Context, d *deployment) (fieldsSample, error) {
			return o.measure(ctx, d, hashes)
		})
		if err != nil {
			return err
		}
		node, peer, n := samples[holdfastSide][0], samples[peerSide][0], int64(o.fields)
		fmt.Fprintf(w, "| %d | %d / %d | %d / %d | %d / %d | %d / %d |\n", hashes, node.resident/n, peer.resident/n,
			node.write.Milliseconds(), peer.write.Milliseconds(), node.expire.Milliseconds(), peer.expire.Milliseconds(),
			node.longest.Milliseconds(), peer.longest.Milliseconds())
	}
	return nil
}

// measure writes the fields, and waits until they have expired.
func (o *fieldsOptions) measure(ctx context.Context, d *deployment, hashes int) (r fieldsSample, err error) {
	c := d.nodes[0]
	due := time.Now().Add(o.ttl)
	if err := o.filling(hashes, due).write(ctx, c); err != nil {
		return r, err
	}
	if r.resident, err = settled(ctx, d.lastPID()); err != nil {
		return r, err
	}
	if r.write, err = child.CPU(d.lastPID()); err != nil {
		return r, err
	}
	if time.Now().After(due) {
		return r, errors.New("the fields expired before their memory was measured; raise --ttl")
	}
	if r.longest, err = slowestUntilEmpty(ctx, c, due); err != nil {
		return r, err
	}
	total, err := child.CPU(d.lastPID())
	r.expire = total - r.write
	return r, err
}

// filling writes each field with an HSETEX of its own.
func (o *fieldsOptions) filling(hashes int, due time.Time) *filling {
	return &filling{count: o.fields, command: func(b []byte, i int) []byte {
		at := strconv.FormatInt(due.Add(rand.N(o.spread+1)).UnixMilli(), 10)
		return resp.AppendCommand(b, "HSETEX", keyName(i%hashes), "PXAT", at, "FIELDS", "1", "field:"+itoa(i), "value:"+itoa(i))
	}}
}

// slowestUntilEmpty polls DBSIZE from the given time until no key is left, and returns the longest
// wait for a reply.
func slowestUntilEmpty(ctx context.Context, c *load.Conn, from time.Time) (longest time.Duration, err error) {
	const every, limit = 5 * time.Millisecond, 5 * time.Minute
	c.SetDeadline(from.Add(limit))
	for wait := time.Until(from); ; wait = every {
		if !poll.Sleep(ctx, wait) {
			return 0, ctx.Err()
		}
		began := time.Now()
		v, err := c.Do("DBSIZE")
		if longest = max(longest, time.Since(began)); err != nil || v.Int == 0 {
			return longest, errors.Join(err, v.Err())
		}
	}
}
