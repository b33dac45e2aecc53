package restore

import (
	"context"
	"fmt"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// absentKey describes a key of the snapshot that the server lacks.
type absentKey struct {
	name         string
	ends, memory int64
}

// findAbsent asks the server for each live key of the scope, and calls visit with those that it lacks.
func (j *job) findAbsent(ctx context.Context, stage string, visit func(absentKey)) error {
	p := pipeline[absentKey]{link: j.link, handle: func(k absentKey, v resp.Value) error {
		if err := v.Err(); err != nil {
			return fmt.Errorf("EXISTS %.100q: %w", k.name, err)
		}
		if v.Int == 0 {
			visit(k)
		}
		return nil
	}}
	model := modelOf(&j.server)
	_, err := j.source.read(ctx, stage, func(k *check.Key) error {
		key := absentKey{string(k.Name), k.Ends(), model.memory(k)}
		if key.ends <= j.contents.at {
			return nil
		}
		return p.addWords(ctx, k.DB, key, "EXISTS", key.name)
	})
	if err != nil {
		return err
	}
	return p.drain(ctx)
}

// findWanted finds out which keys the restore will load. If the user may not ask, it assumes that all are missing.
func (j *job) findWanted(ctx context.Context) error {
	all := j.contents.live
	if !j.KeepExisting || j.existing.total() == 0 || all.keys == 0 || !j.access.exists {
		j.wanted = all
		return nil
	}
	return j.findAbsent(ctx, "Looking for missing keys", func(k absentKey) { j.wanted.add(amount{1, k.memory, all.wire / all.keys}) })
}

// outcome is what the server has after a restore.
type outcome struct {
	there   int64  // keys in the scope
	missing int64  // keys of the snapshot that should be there
	expired int64  // keys that have expired since they were sent
	example string // one of the missing keys
}

// countRestored counts at the server. It asks for each key, unless the sizes of the databases are as expected.
func (j *job) countRestored(ctx context.Context, l *loader) (c outcome, err error) {
	counts, err := j.countScope(ctx)
	c.there = counts.total()
	switch expected := j.contents.live.keys - l.expired; {
	case err != nil, c.there == expected && l.restored == expected && j.hasAllNames():
		return c, err
	case !j.access.exists:
		c.missing = max(expected-l.expiring-c.there, l.failed.count)
		return c, nil
	}
	var expired int64
	err = j.findAbsent(ctx, "Counting the restored keys", func(k absentKey) {
		if k.ends <= j.server.now()+clockSlack {
			expired++
		} else if c.missing++; c.missing == 1 {
			c.example = fmt.Sprintf(", such as %.100q", k.name)
		}
	})
	c.expired = min(max(expired-l.expired, 0), l.restored)
	return c, err
}

// clockSlack is how many ms the server's clock may be ahead of what the restore measured.
const clockSlack = 1000
