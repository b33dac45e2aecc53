package backup

import (
	"errors"
	"io/fs"
	"regexp"
	"strings"

	"holdfast/backend/internal/engine"
)

// groupDir keeps a master from listing the directories of other programs, which may be huge.
var groupDir = regexp.MustCompile(`^[0-9a-f]{10,}/$`)

// cleartextWatch tells a master without backup-recipients that the store has encrypted objects. All its knowledge
// comes from the store, so it survives restarts and failovers, and ends with those objects.
type cleartextWatch struct {
	object string // an encrypted one, or empty; the engine lock guards writes, and reads by other goroutines
}

// run continues from the term's first listing, until the store has no encrypted object. Its errors do not fail the
// backup, because the credentials may cover only the group's own directory. So only a passing error keeps the notice.
func (w *cleartextWatch) run(t *term) {
	cleared := map[string]bool{t.dir.Group: w.object == ""}
	const passing, maxDoublings = 3, 10
	for failures := 0; t.keys.Text == "" && t.ctx.Err() == nil; {
		if w.object == "" || errors.Is(t.stat(w.object), fs.ErrNotExist) {
			object, err := findEncrypted(t, cleared)
			if failures++; err == nil {
				failures = 0
			}
			if err == nil || failures > passing {
				t.locked(func() { w.object = object })
			}
			if object == "" && err == nil {
				return
			}
		}
		_ = engine.Sleep(t.ctx, busyIntervals*t.Config().BackupInterval<<min(failures, maxDoublings)) // the loop checks the context
	}
}

// findEncrypted returns an encrypted object of any group. It skips the cleared groups, and adds those that have none.
func findEncrypted(t *term, cleared map[string]bool) (object string, failed error) {
	var entries []string
	if err := t.request(func() (err error) { entries, err = t.store.Entries(t.ctx, ""); return err }); err != nil {
		return "", err
	}
	for _, entry := range entries {
		if group := strings.TrimSuffix(entry, "/"); groupDir.MatchString(entry) && !cleared[group] {
			c, err := t.listGroup(group)
			if err == nil && c.LastEncrypted() != "" {
				return c.LastEncrypted(), nil
			}
			cleared[group], failed = err == nil, errors.Join(failed, err)
		}
	}
	return "", failed
}
