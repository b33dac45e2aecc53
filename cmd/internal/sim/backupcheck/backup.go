// Package backupcheck checks a simulated group's continuous backup against the promises of docs/backup.md:
//
//  1. The store has every write after backup-interval, so the latest state is then the group's.
//  2. Every second of a listed range restores the state that the group had when it began. Transactions are whole or absent.
//  3. The ranges reach back for backup-retention. A gap needs a reason that package retention accepts.
//  4. `holdfast backup verify` finds no fault.
package backupcheck

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/retention"
)

const (
	storeURL   = "file:///mnt/backup"
	readyLimit = 15 * time.Second
	readyEvery = 200 * time.Millisecond
)

// Settings draws the directives of a backup. Both groups of a pair may use them.
func Settings(r *rand.Rand) map[string]string {
	return map[string]string{
		"backup-url":               storeURL,
		"backup-interval":          pick(r, "300ms", "1s", "3s"),
		"backup-snapshot-interval": pick(r, "5s", "20s", "24h"),
		"backup-retention":         pick(r, "15s", "168h", "168h"),
	}
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// Backup is the backup of one group.
type Backup struct {
	group    *deploy.Group
	retained *retention.Record
	r        *rand.Rand
	began    time.Time // the store had a snapshot by then
	startErr error
	writer   *kernel.Process
	history  history
}

// Start waits for the first snapshot of a whole group that has the Settings, and starts to write to that group.
func Start(g *deploy.Group, operator *kernel.Machine, r *rand.Rand) *Backup {
	b := &Backup{group: g, retained: retention.Watch(g, operator), r: r}
	_, b.startErr = b.awaitReady()
	b.began = time.Now()
	b.writer = operator.Start("backup-writer", b.keepWriting)
	return b
}

// Stop ends the writes.
func (b *Backup) Stop() { b.writer.Kill() }

// awaitReady returns the master's INFO once it calls the backup ok.
func (b *Backup) awaitReady() (info resp.Info, err error) {
	err = b.group.Operate(readyLimit, func(ctx context.Context) error {
		return poll.Until(ctx, readyEvery, func() error {
			reply, err := b.send(ctx, []string{"INFO"})
			info = resp.ParseInfo(reply.Text)
			if state := info["holdfast_backup_state"]; err == nil && state != "ok" {
				return fmt.Errorf("the backup is %q after %v: %s", state, readyLimit, info["holdfast_backup_error"])
			}
			return err
		})
	})
	return info, err
}

// send returns the master's reply to the last request. It avoids the proxies, so that they can be idle.
func (b *Backup) send(ctx context.Context, requests ...[]string) (reply resp.Value, _ error) {
	m := b.group.Master()
	if m == nil {
		return reply, errors.New("the group has no master")
	}
	conn, err := client.Dial(ctx, m.NodeAddr(), client.Options{Password: b.group.Spec.Password})
	if err != nil {
		return reply, err
	}
	defer conn.Close()
	for _, request := range requests {
		conn.Send(request...)
	}
	for err == nil && conn.Pending() > 0 {
		reply, err = conn.Receive(ctx)
	}
	return reply, err
}

// duration returns one of the group's Settings.
func (b *Backup) duration(directive string) time.Duration {
	d, err := time.ParseDuration(b.group.Spec.Settings[directive])
	if err != nil {
		panic(err)
	}
	return d
}
