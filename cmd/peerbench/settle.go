package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/poll"
)

const (
	patience    = time.Minute           // time limit for each wait for the servers under test
	busyShare   = 0.15                  // a deployment that uses more than this share of a core is not idle
	quietWindow = 10 * time.Millisecond // how long the servers must be idle before their background work counts as finished
)

// settle waits for the work that a load leaves behind: replication, rewrites, dirty pages and garbage
// collection. That work would otherwise be missing from this measurement and slow down the next.
func (d *deployment) settle(ctx context.Context, wrote bool) error {
	if !wrote || d.appendonly == "no" {
		return await(ctx, d.replicated, d.idle)
	}
	return await(ctx, d.replicated, d.rewritten, d.syncFiles, d.idle)
}

// await polls each condition in turn until it returns nil.
func await(ctx context.Context, conditions ...func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, unmet := range conditions {
		if err := poll.Until(ctx, 2*quietWindow, unmet); err != nil {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
	return nil
}

// replicated returns nil if every node has reached the offset of the master.
func (d *deployment) replicated() error {
	infos, err := d.info("replication")
	if err != nil {
		return err
	}
	if unconfirmed(infos) {
		return errUnconfirmed
	}
	for _, in := range infos[1:] {
		if in["role"] == "slave" && in["master_link_status"] != "up" || in.Int("master_repl_offset") < infos[0].Int("master_repl_offset") {
			return errors.New("a replica is behind its master")
		}
	}
	return nil
}

var errUnconfirmed = errors.New("the master does not wait for a replica: write-acks is degraded to 0, which would distort the benchmark")

// unconfirmed reports whether the master of a Holdfast group answers writes without waiting for a
// replica to acknowledge them.
func unconfirmed(infos []resp.Info) bool {
	return len(infos) > 1 && infos[0]["holdfast_write_acks"] == "0"
}

// rewritten returns nil if no node is rewriting its append-only file or has a file large enough to
// trigger a rewrite. The size matters because a server starts the rewrite up to a second after the
// file reaches the threshold.
func (d *deployment) rewritten() error {
	const minSize, growth = 64 << 20, 2 // the defaults of auto-aof-rewrite-min-size and -percentage
	infos, err := d.info("persistence")
	for _, in := range infos {
		due := in.Int("aof_current_size") > max(minSize, growth*in.Int("aof_base_size"))
		if due || in.Int("aof_rewrite_in_progress")+in.Int("aof_rewrite_scheduled") > 0 {
			return errors.New("a rewrite of an append-only file is in progress or due, which would distort the next measurement")
		}
	}
	return err
}

// idle returns nil if the processes are idle for the next quietWindow.
func (d *deployment) idle() error {
	busy, err := busyDuring([]*deployment{d}, func() error { time.Sleep(quietWindow); return nil })
	if err == nil && busy {
		return errors.New("the processes are busy without a load: the servers under test must be idle before the next measurement")
	}
	return err
}

// syncFiles writes the dirty pages of the append-only files to disk.
func (d *deployment) syncFiles() error {
	return filepath.WalkDir(d.dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || !strings.Contains(entry.Name(), ".aof") {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		return f.Sync()
	})
}

func sumOf(infos []resp.Info, field string) (sum int64) {
	for _, in := range infos {
		sum += in.Int(field)
	}
	return sum
}

// info returns a section of INFO from every node.
func (d *deployment) info(section string) ([]resp.Info, error) {
	var infos []resp.Info
	for _, c := range d.nodes {
		in, err := readInfo(c, section)
		if err != nil {
			return nil, err
		}
		infos = append(infos, in)
	}
	return infos, nil
}

func readInfo(c *load.Conn, section string) (resp.Info, error) {
	v, err := do(c, "INFO", section)
	return resp.ParseInfo(v.Text), err
}
