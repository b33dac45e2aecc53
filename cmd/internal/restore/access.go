package restore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// The user may lack the right to read its own permissions. So the restore tries each command, with arguments
// that are invalid or name no existing key. A server checks permissions first.

// access is what the user may do.
type access struct {
	restore, delete coverage
	deleter         string // UNLINK or DEL
	mustFlush       bool   // the user cannot delete the keys one by one
	mset, exists    bool   // the command is allowed for all keys
}

// coverage is the set of keys for which a command is allowed.
type coverage int

const (
	noKeys coverage = iota
	someKeys
	allKeys
)

// unusedName returns a name that no key, user or setting has.
func unusedName() string { return "holdfast-" + rand.Text() }

func restoreProbe(key string) []string { return []string{"RESTORE", key, "-1", ""} }

// isDenied reports whether the server does not let the user run a request.
func isDenied(v resp.Value) bool {
	return isError(v, "NOPERM", "ERR unknown command", "ERR unknown subcommand", "ERR Unknown subcommand", "MOVED", "ASK")
}

// try sends the harmless request that probe returns for several unused keys. It returns an error if the
// server accepts no writes, and otherwise the coverage of the command and the text of a denial.
func (j *job) try(ctx context.Context, probe func(key string) []string) (r coverage, denial string, err error) {
	b := batch{db: anyDB}
	for _, edge := range []string{"\x01", "Z", "\xfe"} { // no pattern but * is likely to match all of them
		b.add(probe(edge + unusedName() + edge)...)
	}
	replies, err := j.link.exchange(ctx, &b)
	r = allKeys
	for _, v := range replies {
		switch {
		case isError(v, "READONLY", "MISCONF"):
			return noKeys, "", fmt.Errorf("%s accepts no writes: %s", j.Server.Addr, v.Text)
		case isError(v, "MOVED", "ASK"), isError(v, "NOPERM") && strings.Contains(v.Text, " to access "):
			r, denial = min(r, someKeys), v.Text
		case isDenied(v):
			r, denial = noKeys, v.Text
		}
	}
	if j.server.isClusterNode() {
		r = min(r, someKeys)
	}
	return r, denial, err
}

// checkAccess finds out which commands the user may run. It returns an error if the server accepts no writes.
func (j *job) checkAccess(ctx context.Context) error {
	var denial string
	var err error
	if j.access.restore, denial, err = j.try(ctx, restoreProbe); err != nil {
		return err
	}
	if j.access.restore == noKeys && j.contents.live.keys > 0 {
		return fmt.Errorf("%s cannot load %s: RESTORE: %s", j.Server.Addr, j.source.name, denial)
	}
	exists, _, err := j.try(ctx, func(key string) []string { return []string{"EXISTS", key} })
	j.access.exists = exists != noKeys && exists >= j.access.restore
	if err != nil || j.server.isSharded() || j.KeepExisting {
		return err
	}
	mset, _, err := j.try(ctx, func(key string) []string { return []string{"MSET", key, "", key} })
	j.access.mset = mset == allKeys
	return err
}

// checkKeyAccess returns an error unless the user may restore and delete each key concerned.
func (j *job) checkKeyAccess(ctx context.Context) error {
	if j.access.restore == someKeys {
		if err := j.tryRestoringEach(ctx); err != nil {
			return err
		}
	}
	if !j.deletes() {
		return nil
	}
	err := j.checkDeletion(ctx)
	if errors.Is(err, errCannotDelete) && j.Whole() && j.access.delete != someKeys {
		j.access.mustFlush = true
		return nil
	}
	return err
}

func (j *job) tryRestoringEach(ctx context.Context) error {
	p := pipeline[string]{link: j.link, handle: func(key string, v resp.Value) error { return j.denial("restore", key, v) }}
	_, err := j.source.read(ctx, "Checking permissions", func(k *check.Key) error {
		if k.Ends() <= j.contents.at {
			return nil
		}
		return p.addWords(ctx, k.DB, string(k.Name), restoreProbe(string(k.Name))...)
	})
	if err != nil {
		return err
	}
	return p.drain(ctx)
}

func (j *job) denial(verb, key string, v resp.Value) error {
	switch {
	case isError(v, "MOVED", "ASK"):
		return fmt.Errorf("%s is a node of a cluster, and the key %.100q belongs to another: restore through a proxy (holdfast proxy --cluster)", j.Server.Addr, key)
	case isDenied(v):
		return fmt.Errorf("the user may not %s the key %.100q: %s. Log in as another user, or narrow the restore with --pattern", verb, key, v.Text)
	}
	return nil
}

var errCannotDelete = errors.New("cannot delete the server's keys")

func (j *job) checkDeletion(ctx context.Context) (err error) {
	var denial string
	for _, j.access.deleter = range []string{"UNLINK", "DEL"} {
		j.access.delete, denial, err = j.try(ctx, func(key string) []string { return []string{j.access.deleter, key} })
		if err != nil || j.access.delete != noKeys {
			break
		}
	}
	if err != nil {
		return err
	}
	if j.access.delete == noKeys {
		return fmt.Errorf("%w: the user needs UNLINK or DEL: %s", errCannotDelete, denial)
	}
	if v, err := j.link.ask(ctx, anyDB, "SCAN", "0", "COUNT", "1"); err != nil {
		return err
	} else if isDenied(v) {
		return fmt.Errorf("%w: SCAN: %s", errCannotDelete, v.Text)
	}
	if j.access.delete == allKeys {
		return nil
	}
	return j.tryDeletingEach(ctx)
}

// tryDeletingEach tests the user's key patterns. No form of UNLINK leaves its key alone, but RESTORE needs
// the same access to it. Where a selector makes the two differ, UNLINK is tried on a longer name.
func (j *job) tryDeletingEach(ctx context.Context) error {
	suffix := unusedName()
	return j.scan(ctx, "Checking permissions", func(b *batch, keys []string) {
		for _, key := range keys {
			if j.access.restore == someKeys {
				b.add(restoreProbe(key)...)
			} else {
				b.add(j.access.deleter, key+suffix)
			}
		}
	}, func(_ int, keys []string, replies []resp.Value) error {
		for i, v := range replies {
			if err := j.denial("delete", keys[i], v); err != nil {
				return err
			}
		}
		return nil
	})
}
