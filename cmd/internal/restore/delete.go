package restore

import (
	"context"
	"fmt"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
)

// maxScans limits the scans that delete the scope, since an application may keep adding keys to it.
const maxScans = 3

func (j *job) deletes() bool { return j.Replace && j.existing.total() > 0 }

// deleteScope deletes the server's keys in the scope. It repeats its scan until that finds nothing, because
// a scan misses keys whose slot moves, and a failover of Redis can undo deletions.
func (j *job) deleteScope(ctx context.Context) error {
	switch {
	case !j.deletes():
		return nil
	case j.access.mustFlush:
		return j.flush(ctx)
	}
	for pass, found := 0, true; found && pass < maxScans; pass++ {
		found = false
		err := j.scan(ctx, "Deleting", j.unlink, func(_ int, _ []string, replies []resp.Value) error {
			found = true
			return firstError(j.access.deleter, replies)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (j *job) unlink(b *batch, keys []string) {
	j.changed = true
	for len(keys) > 0 {
		n, size := 1, len(keys[0])
		for ; n < len(keys) && size < batchSize && !j.server.isSharded(); n++ {
			size += len(keys[n])
		}
		b.add(append([]string{j.access.deleter}, keys[:n]...)...)
		keys = keys[n:]
	}
}

func firstError(command string, replies []resp.Value) error {
	for _, v := range replies {
		if err := v.Err(); err != nil {
			return fmt.Errorf("%s: %w", command, err)
		}
	}
	return nil
}

// flush deletes all keys for a user who may run FLUSHALL but cannot delete them one by one.
func (j *job) flush(ctx context.Context) error {
	v, err := j.link.ask(ctx, anyDB, check.RestoreFlush)
	if err == nil && v.Err() != nil {
		return fmt.Errorf("cannot delete the keys of %s: the user needs SCAN and UNLINK for all keys, and FLUSHALL fails too: %w", j.Server.Addr, v.Err())
	}
	j.changed = true
	return err
}

// awaitFreeing waits until the server has freed the deleted values. Until then they count toward its memory.
func (j *job) awaitFreeing(ctx context.Context) error {
	if !j.deletes() {
		return nil
	}
	j.progress.begin("Waiting for the server to free the deleted keys", inKeys, 0)
	for began := time.Now(); time.Since(began) < retryAfterChange; {
		info, err := j.link.info(ctx, "memory")
		if err != nil || info.Int("lazyfree_pending_objects") == 0 {
			return err
		}
		poll.Sleep(ctx, 20*time.Millisecond) // if ctx has ended, INFO fails
	}
	return nil
}
