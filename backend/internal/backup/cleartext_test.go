package backup

import (
	"context"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/engine"
	"holdfast/conf"
)

// unlistable is an empty store that denies listings.
type unlistable struct {
	objectstore.Store
	asked func()
}

func (unlistable) Stat(context.Context, string) error { return fs.ErrNotExist }

func (s unlistable) Entries(context.Context, string) ([]string, error) {
	s.asked()
	return nil, fs.ErrPermission
}

func TestFailedListingsSlowDownAndKeepTheNoticeAtFirst(t *testing.T) {
	settings, err := conf.New[conf.NodeConfig]()
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		w, noticed := &cleartextWatch{object: "expired"}, []string{}
		store := unlistable{asked: func() { noticed = append(noticed, w.object) }}
		w.run(&term{Uploader: &Uploader{Deps: Deps{State: &engine.State{Settings: settings}}, store: store}, ctx: ctx})
		if len(noticed) > 30 || noticed[1] == "" || w.object != "" {
			t.Errorf("at the listings of a day, the notice named %q", noticed)
		}
	})
}
