package election

import (
	"encoding/hex"
	"log/slog"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

func TestDamagedRunIDIsReplaced(t *testing.T) {
	dir := t.TempDir()
	check := func(damage string) {
		id, err := loadRunID(dir)
		if raw, _ := hex.DecodeString(id); err != nil || len(raw) != 20 {
			t.Errorf("%s: %q, %v", damage, id, err)
		}
	}
	check("missing")
	testkit.EachDamage(t, filepath.Join(dir, "sentinel-id"), check)
}

func TestDoubtFromADamagedMarkEndsWhenTheMasterAnswers(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	g := &group.Group{Name: "m", Founding: "f", Phase: group.Stable, LastVersion: 12, Opened: group.Master{Addr: "a", RunID: "master"}}
	state := &group.State{Groups: map[string]*group.Group{"m": g}}
	groups := map[string]*monitored{"m": {nodes: map[string]*node{"a": {connected: true, hello: &protocol.HelloReply{RunID: "master"}}}}}
	r := openRestoredLog(dir, log)
	r.markDue(state, groups)
	r.marker()(t.Context())
	testkit.EachDamage(t, r.file, func(damage string) {
		r := openRestoredLog(dir, log)
		if r.markDue(state, groups); r.doubts(g) {
			t.Error(damage)
		}
	})
}
