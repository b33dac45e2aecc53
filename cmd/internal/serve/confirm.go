package serve

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/supervise"
)

// confirmFile returns the file that passes the operator's confirmation to the supervisor, which deletes it.
// The command changes no other file, because it may run as another user.
func confirmFile(dir string) string { return filepath.Join(dir, "serve.confirmed") }

// confirmWait is how long Confirm waits for a running supervisor.
const confirmWait = 10 * time.Second

// Confirm declares that the machine in dir has the data that counts, although it is a copy or an earlier
// group claims it. dir is the first of dirs that has a machine, which may be waiting or stopped.
func Confirm(ctx context.Context, dirs []string, out io.Writer) error {
	i := slices.IndexFunc(dirs, func(dir string) bool { return len(storedMembers(dir)) > 0 })
	if i < 0 {
		return fmt.Errorf("found no member of a group in %s: name the directory of holdfast serve with --dir, as a user who can read it", strings.Join(dirs, " or "))
	}
	dir := dirs[i]
	if !isHeld(dir) && readOrigin(dir).ClaimedBy == "" {
		return fmt.Errorf("the machine in %s needs no confirmation: see holdfast status", dir)
	}
	if err := os.WriteFile(confirmFile(dir), nil, 0o644); err != nil {
		return err
	}
	for deadline := time.Now().Add(confirmWait); exists(confirmFile(dir)); {
		if !supervise.Runs(dir) || time.Now().After(deadline) || !pause(ctx) {
			fmt.Fprintln(out, "confirmed; the machine serves its data from its next start on")
			return nil
		}
	}
	fmt.Fprintln(out, "confirmed; the machine serves its data")
	return nil
}

// isHeld reports whether the machine in dir must not acknowledge writes without a confirmation. A single
// member needs nobody's vote, so nothing else stops a copy from before the group grew.
func isHeld(dir string) bool { return len(listedMembers(dir)) == 1 && copiedPart(dir) != "" }

// takeConfirmation reports whether the operator has confirmed the directory, and records that.
func (m *machine) takeConfirmation() bool {
	if !exists(confirmFile(m.plan.dir)) {
		return false
	}
	m.log.Info("The operator has confirmed this machine's data")
	o := *m.origin.Load()
	if o.Copied = false; o.ClaimedBy != "" {
		o = origin{}
	}
	m.setOrigin(o)
	m.held.Store(false)
	os.Remove(confirmFile(m.plan.dir))
	return true
}

// awaitConfirmation returns when the operator has confirmed the directory, or ctx is done.
func (m *machine) awaitConfirmation(ctx context.Context) {
	dir := m.plan.dir
	reason := fmt.Sprintf("waiting, because %s is a copy, and its group may have gained other machines since the copy was made. "+
		"If it has, this machine returns to the group as soon as they reach it; if they are lost, see docs/recovery.md#most-machines-are-lost. "+
		"Otherwise run holdfast confirm --dir %s", copiedPart(dir), dir)
	m.log.Warn("This machine does not serve yet and is " + reason)
	noteWaiting(dir, reason) // on a full disk only the log has the reason
	defer os.Remove(filepath.Join(dir, waitingFile))
	for !m.takeConfirmation() && pause(ctx) {
	}
}

// checkOrigin decides, before any component of a member starts, whether the machine is held or stays down.
func (m *machine) checkOrigin() error {
	p := m.plan
	o := readOrigin(p.dir)
	m.origin.Store(&o)
	switch {
	case m.takeConfirmation():
	case o.ClaimedBy != "":
		return claimedError{dir: p.dir, self: p.self, by: o.ClaimedBy}
	case isHeld(p.dir):
		m.held.Store(true)
		if o.File == (fileID{}) && sentinelIsCopy(p.dir) {
			m.setOrigin(origin{Copied: true})
		}
	case o.File == (fileID{}) || sentinelIsCopy(p.dir): // the other members confirm a copy through raft
		o.Copied = false
		m.setOrigin(o)
	}
	return nil
}

// setOrigin stores o. A full disk must not keep the machine down, so a failure is only logged.
func (m *machine) setOrigin(o origin) {
	m.origin.Store(&o)
	if err := o.write(m.plan.dir); err != nil {
		m.log.Warn("Cannot record the origin of the sentinel's directory: " + err.Error())
	}
}
