package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/poll"
)

// memoryOptions is the command line of peerbench memory.
type memoryOptions struct {
	options
	collections, elements int
}

func memoryCommand() *cobra.Command {
	o := &memoryOptions{options: options{keys: 2_000_000, size: 64}}
	cmd := o.command("memory", "Fill redis-server and a node with the same keys and compare their resident sizes", o.run)
	f := cmd.Flags()
	f.IntVar(&o.collections, "collections", 50_000, "hashes, lists, sets, sorted sets and streams, each")
	f.IntVar(&o.elements, "elements", 100, "elements of a collection")
	return cmd
}

// filling describes a data set: count keys, each created by one command.
type filling struct {
	name    string
	count   int
	command func(b []byte, i int) []byte // appends the request that makes key i
}

func (o *memoryOptions) fillings() []filling {
	value := strings.Repeat("x", o.size)
	return []filling{
		{fmt.Sprintf("string of %d bytes", o.size), o.keys, func(b []byte, i int) []byte {
			return resp.AppendCommand(b, "SET", keyName(i), value)
		}},
		{fmt.Sprintf("hash of %d", o.elements), o.collections, o.collection("HSET", func(e int) []string {
			return []string{fmt.Sprintf("field:%d", e), fmt.Sprintf("value:%d", e)}
		})},
		{fmt.Sprintf("list of %d", o.elements), o.collections, o.collection("RPUSH", element)},
		{fmt.Sprintf("set of %d", o.elements), o.collections, o.collection("SADD", element)},
		{fmt.Sprintf("set of %d integers", o.elements), o.collections, o.collection("SADD", func(e int) []string {
			return []string{itoa(1000 * e)}
		})},
		{fmt.Sprintf("sorted set of %d", o.elements), o.collections, o.collection("ZADD", func(e int) []string {
			return append([]string{fmt.Sprintf("%d.5", e)}, element(e)...)
		})},
		{fmt.Sprintf("stream of %d", o.elements), o.collections, func(b []byte, i int) []byte {
			return resp.AppendCommand(b, "EVAL", makeStream, "1", keyName(i), itoa(o.elements))
		}},
	}
}

// makeStream is a Lua script that creates a stream with ARGV[1] entries. A script is needed because
// the benchmark creates each key with one command, and XADD adds only one entry.
const makeStream = `for e = 1, tonumber(ARGV[1]) do redis.call('XADD', KEYS[1], '1700000000000-' .. e, 'sensor', e, 'value', e * 1000) end`

func keyName(i int) string { return fmt.Sprintf("key:%012d", i) } // 16 bytes, like redis-benchmark's keys

func element(e int) []string { return []string{fmt.Sprintf("element:%d", e)} }

// collection returns a function that appends the request to create the i-th key as a collection. All
// keys get the same elements; words(e) returns the arguments for element e.
func (o *memoryOptions) collection(command string, words func(e int) []string) func([]byte, int) []byte {
	args := []string{command, ""}
	for e := range o.elements {
		args = append(args, words(e)...)
	}
	return func(b []byte, i int) []byte {
		args[1] = keyName(i)
		return resp.AppendCommand(b, args...)
	}
}

// run measures the memory per key of each data set in redis-server and in a node. Each
// measurement uses a new server process.
func (o *memoryOptions) run(ctx context.Context, w io.Writer) error {
	pair, err := o.pair(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%s\nresident size of the whole process after the keys were written, per key\n\n", machine())
	t := columns(w)
	fmt.Fprintln(t, "keys\tkind\tredis-server B\tholdfast node B\tratio\t")
	for _, f := range o.fillings() {
		sizes, err := takeFreshTurns(ctx, f.name, pair, 1, f.resident)
		if err != nil {
			return err
		}
		peer, node := float64(sizes[peerSide][0])/float64(f.count), float64(sizes[holdfastSide][0])/float64(f.count)
		fmt.Fprintf(t, "%d\t%s\t%.1f\t%.1f\t%.2f\t\n", f.count, f.name, peer, node, node/peer)
	}
	return t.Flush()
}

// resident fills a fresh server and returns its resident size.
func (f *filling) resident(ctx context.Context, d *deployment) (int64, error) {
	c := d.nodes[0]
	if err := f.write(ctx, c); err != nil {
		return 0, err
	}
	if v, err := do(c, "DBSIZE"); err != nil || v.Int != int64(f.count) {
		return 0, fmt.Errorf("there are %d keys instead of %d (%v)", v.Int, f.count, err)
	}
	return settled(ctx, d.lastPID())
}

// fillBatch is the approximate number of request bytes that filling.write sends before it waits for
// the replies.
const fillBatch = 64 << 10

func (f *filling) write(ctx context.Context, c *load.Conn) error {
	var b []byte
	pending := 0
	for i := range f.count {
		b = f.command(b, i)
		pending++
		if len(b) < fillBatch && i < f.count-1 {
			continue
		}
		c.SetDeadline(time.Now().Add(startWait))
		if _, err := c.Write(b); err != nil {
			return err
		}
		for ; pending > 0; pending-- {
			reply, err := c.Reply()
			if err != nil {
				return err
			}
			if reply[0] == '-' {
				return fmt.Errorf("the server answered %s", reply)
			}
		}
		if b = b[:0]; ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// settled returns a process's resident size once it is stable, so that temporary memory used for writing is excluded.
func settled(ctx context.Context, pid int) (int64, error) {
	const every, still, most = 100 * time.Millisecond, 4, 50
	var seen []int64
	for range most {
		now, err := child.Resident(pid)
		if err != nil {
			return 0, err
		}
		seen = append(seen, now)
		if n := len(seen); n >= still && slices.Max(seen[n-still:])-slices.Min(seen[n-still:]) < 64<<10 {
			return now, nil
		}
		if !poll.Sleep(ctx, every) {
			return 0, ctx.Err()
		}
	}
	return seen[len(seen)-1], nil
}
