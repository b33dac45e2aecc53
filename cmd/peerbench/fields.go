package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// fieldsOptions is the command line of peerbench fields.
type fieldsOptions struct {
	fields           int
	hashes           []int
	ttl, spread      time.Duration
	server, holdfast string
}

func fieldsCommand() *cobra.Command {
	o := new(fieldsOptions)
	cmd := pairCommand("fields", "Compare a node with a server on hash fields that expire together",
		func(ctx context.Context, w io.Writer) error { return runFields(ctx, o, w) })
	f := cmd.Flags()
	f.IntVar(&o.fields, "fields", 1_000_000, "fields in all hashes together")
	f.IntSliceVar(&o.hashes, "hashes", []int{1, 1000, 100_000, 1_000_000}, "numbers of hashes to divide the fields among")
	f.DurationVar(&o.ttl, "ttl", 10*time.Second, "time from the first write until the fields expire")
	f.DurationVar(&o.spread, "spread", 0, "delay each field's expiry by a random time up to this")
	f.StringVar(&o.server, "server", "valkey-server", "the server to compare with; it must support HSETEX")
	f.StringVar(&o.holdfast, "holdfast", "", "the holdfast program (default: built from this module)")
	return cmd
}

// fieldsSample is what it costs one server to store and expire all fields.
type fieldsSample struct {
	resident      int64         // bytes of the whole process while it holds the fields
	write, expire time.Duration // CPU time
	longest       time.Duration // slowest reply while the fields were being deleted
}

// runFields prints a Markdown table with one row for each number of hashes.
func runFields(ctx context.Context, o *fieldsOptions, w io.Writer) error {
	b, err := newPair(ctx, o.holdfast)
	if err != nil {
		return err
	}
	defer b.close()
	if b.programs["redis-server"], err = exec.LookPath(o.server); err != nil {
		return err
	}
	fmt.Fprintf(w, "%s\n%d fields; each cell is node / server\n\n", machine(), o.fields)
	fmt.Fprintln(w, "| hashes | bytes per field | CPU to write, ms | CPU to expire, ms | slowest reply, ms |\n|---|---|---|---|---|")
	for _, hashes := range o.hashes {
		if hashes < 1 || hashes > o.fields || o.spread < 0 {
			return errors.New("--hashes must be between 1 and --fields, and --spread must not be negative")
		}
		samples, err := sampled(b, 1, func(s system) (fieldsSample, error) { return o.measure(ctx, b, s, hashes) })
		if err != nil {
			return err
		}
		node, peer, n := samples["node"][0], samples[baseline][0], int64(o.fields)
		fmt.Fprintf(w, "| %d | %d / %d | %d / %d | %d / %d | %d / %d |\n", hashes, node.resident/n, peer.resident/n,
			node.write.Milliseconds(), peer.write.Milliseconds(), node.expire.Milliseconds(), peer.expire.Milliseconds(),
			node.longest.Milliseconds(), peer.longest.Milliseconds())
	}
	return nil
}

// measure starts a server, writes the fields, and waits until they have expired.
func (o *fieldsOptions) measure(ctx context.Context, b *bench, s system, hashes int) (r fieldsSample, err error) {
	st, err := newStack(b.programs)
	if err != nil {
		return r, err
	}
	defer st.stop()
	if err := s.start(st); err != nil {
		return r, err
	}
	c, err := load.Dial(ctx, st.addr(), load.Login{})
	if err != nil {
		return r, err
	}
	defer c.Close()
	due := time.Now().Add(o.ttl)
	if err := o.filling(hashes, due).write(ctx, c); err != nil {
		return r, err
	}
	if r.resident, err = settled(ctx, st.lastPID()); err != nil {
		return r, err
	}
	if r.write, err = st.cpu(); err != nil {
		return r, err
	}
	if time.Now().After(due) {
		return r, errors.New("the fields expired before their memory was measured; raise --ttl")
	}
	if r.longest, err = slowestUntilEmpty(ctx, c, due); err != nil {
		return r, err
	}
	total, err := st.cpu()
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
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		began := time.Now()
		v, err := c.Do("DBSIZE")
		if longest = max(longest, time.Since(began)); err != nil || v.Int == 0 {
			return longest, errors.Join(err, v.Err())
		}
	}
}
