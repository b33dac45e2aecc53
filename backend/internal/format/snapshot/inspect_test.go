package snapshot

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
)

func TestSnapshotDisplacesAnInspection(t *testing.T) {
	e := newTestEngine(t)
	for i := range 1000 {
		if err := e.data.DB(0).Set(fmt.Append(nil, i), []byte("value"), store.NoExpire); err != nil {
			t.Fatal(err)
		}
	}
	s := New(slowInspections{e})
	finish, err := s.Inspect(t.Context(), rdb.NewWriter(false), noInfo())
	if err != nil || s.Idle() || s.Busy() || s.Progress().Keys != 0 {
		t.Fatalf("%v; idle %v, busy %v, %+v", err, s.Idle(), s.Busy(), s.Progress())
	}
	s.engine = e
	ended := make(chan error)
	go func() { ended <- finish() }()
	err = s.Take(t.Context(), rdb.NewWriter(false), func() rdb.Info {
		if _, err := s.Inspect(t.Context(), nil, noInfo()); !errors.Is(err, errDisplaced) {
			t.Errorf("an inspection during a snapshot: %v", err)
		}
		return noInfo()
	}, io.Discard)
	if inspection := <-ended; err != nil || !errors.Is(inspection, errDisplaced) || !s.Idle() {
		t.Errorf("the snapshot ends with %v, and the inspection with %v", err, inspection)
	}
}

type slowInspections struct{ *testEngine }

func (slowInspections) KeyDelay() time.Duration { return time.Hour }
