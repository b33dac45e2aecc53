package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// patience is how long the operator lets the group try by itself.
const patience = 20 * time.Second

// remedy is what an operator does on reading a phrase.
type remedy struct {
	phrase string // a regular expression
	apply  func(*trial)
}

var remedies = []remedy{
	{`check-aof --fix`, (*trial).fixLog},
	{`from a (backup|copy)`, (*trial).restoreBackup},
	{`To replace the manifest`, (*trial).writeManifest},
	{`SENTINEL FAILOVER \w+ FORCE`, func(t *trial) { must(t.group.Force()) }},
	{`Move it aside|move the file away`, func(t *trial) { t.whileStopped(func() { moveAside(t.pattern) }) }},
	{`move raft.db and snapshots`, func(t *trial) { t.whileStopped(func() { moveAside(deploy.LogFiles...) }) }},
	{`holdfast confirm`, (*trial).confirm},
}

// recover waits until the group is whole. If that needs an operator, it applies one of the remedies that are named.
func (t *trial) recover() {
	serves := within(patience, t.serves)
	if !serves && !t.state.isSingle() && !(t.hasOnlyCopy() && t.is(data)) {
		fail("serves: the group waits, although it does not need the damaged file:\n%s", t.messages())
	}
	if serves && t.group.AwaitWhole(patience) == nil {
		return
	}
	text := t.messages()
	named := slices.DeleteFunc(slices.Clone(remedies), func(r remedy) bool { return !regexp.MustCompile(r.phrase).MatchString(text) })
	if len(named) == 0 {
		fail("remedy: the group is not whole, and no message has a remedy:\n%s", text)
	}
	t.checkWaiting(text)
	chosen := named[t.r.IntN(len(named))]
	fmt.Printf("%s\nplan: remedy %q\n", text, chosen.phrase)
	chosen.apply(t)
	t.remedied = true
	t.awaitWhole()
}

// serves reports whether the master's endpoint takes a write or, at a standby, refuses it but answers reads.
func (t *trial) serves() bool {
	m := t.group.Master()
	if m == nil {
		return false
	}
	_, err := ask(m.Endpoint(), password, time.Second, []string{"SET", probeKey, ""})
	if t.state == standby {
		if err == nil {
			fail("data: the standby takes a write")
		}
		_, err = t.inspect(m.Endpoint())
	}
	return err == nil
}

// messages returns what an operator reads at the victim: why it has exited, what it waits for, or the group's status.
func (t *trial) messages() string {
	if len(t.exits) > 0 {
		return errors.Join(t.exits...).Error()
	}
	if reason, waits := t.victim.ReadFile(deploy.Dir + "/serve.waiting"); waits {
		return string(reason)
	}
	return t.status()
}

// checkWaiting checks a machine that waits for the operator.
func (t *trial) checkWaiting(messages string) {
	looksRestored := t.damage == kernel.Older && strings.Contains(messages, "holdfast confirm") // that concerns the whole directory
	if !looksRestored && !strings.Contains(messages, t.name()) {
		fail("remedy: no message names %s:\n%s", t.name(), messages)
	}
	if (t.is(data) || len(t.content) > 0) && !t.isDamagedFile(t.file) { // bbolt initializes an empty file
		fail("remedy: %s was changed before the operator could repair it", t.file)
	}
	if t.is(data) {
		t.checkNamed()
	}
}

func (t *trial) whileStopped(tool func()) {
	t.victim.Stop()
	t.victim.Run("remedy", tool)
	t.victim.Boot()
}

func (t *trial) fixLog() {
	t.whileStopped(func() {
		if _, err := check.AOF(deploy.Dir+"/node/appendonlydir/appendonly.aof.manifest", check.AOFOptions{Fix: true}); err != nil {
			fail("remedy: check-aof --fix: %v", err)
		}
	})
}

// restoreBackup follows "Restore a very large data set" of docs/recovery.md.
func (t *trial) restoreBackup() {
	t.whileStopped(func() {
		moveAside(deploy.DataFiles...)
		must(t.victim.PutSnapshot(t.backup))
	})
}

func (t *trial) confirm() {
	t.victim.Run("confirm", func() { must(serve.Confirm(context.Background(), []string{deploy.Dir}, io.Discard)) })
}

func moveAside(names ...string) {
	for _, name := range names {
		file := path.Join(deploy.Dir, name)
		if err := os.Rename(file, file+".old"); !errors.Is(err, os.ErrNotExist) {
			must(err)
		}
	}
}

func (t *trial) writeManifest() {
	var text []byte
	for _, file := range slices.Concat(t.find("node/appendonlydir/*.base.*"), t.find("node/appendonlydir/*.incr.aof")) {
		parts := strings.Split(path.Base(file), ".") // as in appendonly.aof.3.base.rdb
		text = fmt.Appendf(text, "file %s seq %s type %.1s\n", path.Base(file), parts[2], parts[3])
	}
	t.whileStopped(func() { must(os.WriteFile(t.file, text, 0o600)) })
}
