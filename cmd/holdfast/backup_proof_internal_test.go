package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/backups"
)

func copyOfDir(t *testing.T, dir string) string {
	to := t.TempDir()
	noError(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

// changed returns INFO with other values, which are given as name:value. An empty value stands for a missing field.
func changed(info resp.Info, format string, args ...any) resp.Info {
	info = maps.Clone(info)
	for pair := range strings.FieldsSeq(fmt.Sprintf(format, args...)) {
		name, value, _ := strings.Cut(pair, ":")
		info[name] = value
	}
	return info
}

func TestRestoreProvesItsSource(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	n := startBackedUpNode(t, store)
	n.write("SET old 1", "FLUSHALL", "SET k 1")
	first := resp.ParseInfo(n.do("INFO"))
	oldStore, oldFiles := copyOfDir(t, store), copyOfDir(t, n.dir+"/appendonlydir")
	n.write("SET k 2")
	written := resp.ParseInfo(n.do("INFO"))
	n.write("FLUSHDB", "SET k 3")
	current := resp.ParseInfo(n.do("INFO"))

	id, otherID := current["master_replid"], strings.Repeat("a", 40)
	group := wantBackup(t, "list "+store, `group (\w+)`)[1]
	failing := changed(current, "holdfast_backup_state:failing holdfast_backup_age_seconds:100")
	successor := changed(current, "master_replid:%s holdfast_former_replids:%s@%s", otherID, id, current["master_repl_offset"])
	forked := changed(first, "master_replid:%s holdfast_former_replids:%s@%s", otherID, id, first["master_repl_offset"])
	released := changed(current, "holdfast_lineage: holdfast_last_write_offset: holdfast_last_flush_offset: holdfast_uploaded_offset: master_repl_offset:99999")
	at := func(info resp.Info) check.Target {
		return check.Target{Position: "0-" + id + "@" + info["holdfast_last_write_offset"]}
	}
	latest, lastFlush, recent := check.Target{}, check.Target{LastFlush: true}, check.Target{Time: time.Now().Add(2 * time.Second)}
	whole, old := []string{store, n.dir}, []string{oldStore, oldFiles}
	for name, tc := range map[string]struct {
		sources     []string
		master      resp.Info
		target      check.Target
		flags, want string
	}{
		"current":                     {whole, current, latest, "replace", ""},
		"the store fails later":       {whole, failing, lastFlush, "replace", ""},
		"after a failover":            {whole, successor, latest, "replace", ""},
		"lacks a write":               {old, written, latest, "replace", "refused"},
		"lacks a write, but no flush": {old, written, lastFlush, "replace", ""},
		"lacks a flush":               {old, current, lastFlush, "replace", "refused"},
		"lacks a flush, keeping keys": {old, current, lastFlush, "", "refused"},
		"lacks a write, keeping keys": {old, current, latest, "", "warned"},
		"ends before the time":        {old[:1], current, recent, "replace", "refused"},
		"idle before the time":        {whole[:1], current, recent, "replace", ""},
		"never catches up":            {old, failing, lastFlush, "replace", "refused"},
		"old, by position":            {old, current, at(first), "replace", ""},
		"old, with force":             {old, current, lastFlush, "replace force", "warned"},
		"a clone's":                   {whole, forked, lastFlush, "", "refused"},
		"a clone's position":          {whole, forked, at(current), "", "refused"},
		"a position before the fork":  {whole[:1], forked, at(first), "replace", ""},
		"a clone's, with force":       {whole, forked, latest, "force", "warned"},
		"no common past":              {whole[:1], changed(current, "master_replid:%s holdfast_group:%s", otherID, group), latest, "", "refused"},
		"another group":               {old, changed(current, "holdfast_group:other holdfast_lineage:other"), lastFlush, "replace", ""},
		"forgotten, without a group":  {old, changed(current, "master_replid:%s", otherID), lastFlush, "replace", "refused"},
		"files without their group":   {old[1:], changed(current, "holdfast_group:%s", otherID), lastFlush, "replace", "refused"},
		"0.2.0, an unshared store":    {whole[:1], changed(released, "master_replid:%s master_replid2:%s second_repl_offset:9999", otherID, id), lastFlush, "replace", "refused"},
		"0.2.0 with its store":        {whole[:1], released, lastFlush, "replace", ""},
		"0.2.0 with a copy":           {old, released, lastFlush, "replace", "refused"},
		"0.2.0, keeping keys":         {old, released, lastFlush, "", "warned"},
		"0.2.0 is behind":             {whole[:1], changed(released, "holdfast_backup_age_seconds:100"), lastFlush, "replace", "refused"},
		"0.2.0 has not listed":        {whole[:1], changed(released, "holdfast_backup_last_snapshot_time:0"), lastFlush, "replace", "refused"},
	} {
		for _, source := range tc.sources {
			server := backups.Server{Info: tc.master, Replace: strings.Contains(tc.flags, "replace"), Force: strings.Contains(tc.flags, "force"),
				Ask: func(context.Context) (resp.Info, error) { return tc.master, nil }}
			if got := judge(t, source, server, tc.target); got != tc.want {
				t.Errorf("%s, from %s: %q, want %q", name, source, got, tc.want)
			}
		}
	}

	if got := judge(t, oldStore, backups.Server{Info: changed(first, "loading:1")}, lastFlush); !strings.Contains(got, "is loading") {
		t.Errorf("while the server knows no offsets: %q", got)
	}

	upload := func(context.Context) (resp.Info, error) {
		noError(t, os.RemoveAll(oldStore))
		return current, os.CopyFS(oldStore, os.DirFS(store))
	}
	if got := judge(t, oldStore, backups.Server{Info: failing, Ask: upload, Replace: true}, lastFlush); got != "" {
		t.Errorf("after the store has caught up: %q", got)
	}
}

// judge returns "refused" or "warned" if a source fails its proof, or the text of another error.
func judge(t *testing.T, name string, server backups.Server, target check.Target) (result string) {
	now := time.Now().Add(3 * time.Second)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		source := backups.Source{Name: name, Progress: io.Discard}
		noError(t, source.Open(t.Context()))
		defer source.Close()
		switch m, err := source.Find(t.Context(), server, target, time.Now()); {
		case err != nil && strings.Contains(err.Error(), "--force"):
			result = "refused"
		case err != nil:
			result = err.Error()
		case strings.Contains(fmt.Sprint(m.Warnings), "The source "):
			result = "warned"
		}
	})
	return result
}
