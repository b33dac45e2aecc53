package archive

import (
	"cmp"
	"context"
	"slices"
	"time"

	"holdfast/backend/internal/backup/objectstore"
)

// KeyPeriod is a period in which the masters stored their objects for the same public keys.
type KeyPeriod struct {
	From       time.Time `json:"from"`
	To         time.Time `json:"to"`
	Recipients string    `json:"recipients"` // separated by commas; empty if the objects are not encrypted
}

// KeyPeriods returns the periods of c's branch, the oldest first. It omits terms without a readable header.
func (c *Catalog) KeyPeriods() (periods []KeyPeriod) {
	v := c.view
	for _, t := range slices.SortedFunc(slices.Values(v.terms), func(a, b Term) int {
		return cmp.Or(cmp.Compare(v.last[a.ID].time, v.last[b.ID].time), cmp.Compare(v.last[a.ID].to, v.last[b.ID].to))
	}) {
		if keys, known := v.keys[t.ID]; known && !slices.Contains(v.foreign, t.ID) {
			if len(periods) == 0 || lastOf(periods).Recipients != keys {
				periods = append(periods, KeyPeriod{From: utc(v.objects[t.ID][0].time), Recipients: keys})
			}
			periods[len(periods)-1].To = utc(v.last[t.ID].time)
		}
	}
	return periods
}

// LastEncrypted returns the name of the group's newest encrypted object, or "".
func (c *Catalog) LastEncrypted() string {
	for _, t := range c.view.terms {
		if o := c.view.last[t.ID]; o.encrypted {
			return o.name
		}
	}
	return ""
}

func (v *inventory) noteKeys(id, recipients string) {
	v.keys[id] = recipients
	for _, o := range v.objects[id] {
		o.encrypted = recipients != ""
	}
}

// readSnapshotKeys reads the keys of the terms of which pruning has left only snapshots.
func (v *inventory) readSnapshotKeys(ctx context.Context, store objectstore.Store) {
	for _, t := range v.terms {
		_, known := v.keys[t.ID]
		if o := v.last[t.ID]; !known && o.snapshot && !v.isDamaged(o) {
			d := &download{ctx: ctx, store: store, object: o}
			if _, label, err := d.decrypt(); err == nil || label.Recipients != "" {
				v.noteKeys(t.ID, label.Recipients)
			}
			d.close()
		}
	}
}
