package election

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

func TestSentinelThatWaitsForItsRepair(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	cfg := conf.SentinelConfig{
		Common: conf.Common{Bind: []string{"127.0.0.1"}, Dir: t.TempDir(), MaxClients: 100, UnixSocket: socket},
		Raft:   conf.Raft{ID: "a", Listen: "127.0.0.1:0", Timeout: time.Second, Members: []conf.Member{{ID: "a", Addr: "127.0.0.1:1"}, {ID: "b", Addr: "127.0.0.1:2"}}},
	}
	log := new(logBuffer)
	s, err := New(conf.Of(cfg), slog.New(slog.NewTextHandler(log, nil)))
	if err := errors.Join(err, os.WriteFile(filepath.Join(cfg.Dir, "raft.db"), []byte(strings.Repeat("word ", 90000)), 0o600)); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	testkit.Eventually(t, "it waits", func() bool { return strings.Contains(log.String(), "repair waits") })
	if err := s.Reload(); !errors.Is(err, conf.ErrDamaged) {
		t.Errorf("a reload: %v", err)
	}
	const reply = "-LOADING damaged-file raft.db\r\n"
	for request, want := range map[string]string{"info": reply, "AUTH x": reply, "PING": "", "HOLDFAST INTRODUCE": "", "SENTINEL RAFT ADD": ""} {
		conn, err := net.Dial("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		io.WriteString(conn, request+"\r\n")
		if got, _ := io.ReadAll(conn); string(got) != want {
			t.Errorf("%s: %q", request, got)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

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
