package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
)

// Only a node whose files were copied while it ran needs a full resync.
func TestCopyOfARunningNodeResyncsFully(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	flags := []string{"--managed", "yes", "--appendonly", "yes", "--appendfsync", "always"}
	for name, tc := range map[string]struct {
		files func(t *testing.T, m, r *process) (dir string)
		full  bool
	}{
		"a restart": {files: func(_ *testing.T, _, r *process) string { return r.dir }},
		"a crash":   {files: func(t *testing.T, _, r *process) string { return crashed(t, r.dir) }},
		"a copy of the stopped node": {files: func(t *testing.T, _, r *process) string {
			r.stop()
			return copied(t, r.dir)
		}},
		"a copy of the running node": {full: true, files: func(t *testing.T, _, r *process) string { return copied(t, r.dir) }},
		"a copy that has run without a master": {full: true, files: func(t *testing.T, _, r *process) string {
			between := life(t, copied(t, r.dir), flags...)
			between.stop()
			return between.dir
		}},
		"a streamed copy, written back in place": {full: true, files: func(t *testing.T, m, r *process) string {
			file := r.files("appendonlydir/*.incr.aof")[0]
			var streamed []byte
			for range 20 {
				m.sendsTo(r, "PUBLISH c m")
				streamed = append(streamed, contents(t, file)[filepath.Base(file)][len(streamed):]...)
			}
			m.sendsTo(r, "INCR n")
			dir := crashed(t, r.dir)
			file = dir + file[len(r.dir):]
			if err := os.WriteFile(file, append(streamed, contents(t, file)[filepath.Base(file)][len(streamed):]...), 0o600); err != nil {
				t.Fatal(err)
			}
			return dir
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 3, 1, flags...)
			m, r := all[0], all[1]
			r.rewritten()
			m.sendsTo(r, "INCR n")
			dir := tc.files(t, m, r)
			r.stop()
			for round, full := range []bool{tc.full, false} {
				before := m.info("sync_full")
				r = life(t, dir, flags...)
				r.followIn(1, m)
				m.sendsTo(r, "INCR n")
				r.equals(m)
				if got := m.info("sync_full") != before; got != full {
					t.Errorf("start %d: a full resync: %v", round+1, got)
				}
				r.rewritten()
				r.stop()
			}
		})
	}
}

// sendsTo runs a command, and waits until it is in the replica's append-only file.
func (p *process) sendsTo(r *process, command string) {
	p.t.Helper()
	p.must(command)
	end := p.offset()
	testkit.Eventually(p.t, fmt.Sprint("the replica has written offset ", end), func() bool {
		return r.info("master_link_status") == "up" && r.offset() >= end && r.persistence("aof_buffer_length") == "0"
	})
}
