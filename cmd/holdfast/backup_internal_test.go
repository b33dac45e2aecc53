package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/restore"
	"holdfast/conf"
)

// backedUpNode is a node without a group that has an append-only file and a backup.
type backedUpNode struct {
	t         *testing.T
	dir, port string
	conn      *client.Conn
}

func startBackedUpNode(t *testing.T, store string) *backedUpNode {
	addr, dir := freeport.Addr(t), t.TempDir()
	_, port, _ := net.SplitHostPort(addr)
	settings, err := conf.New[conf.NodeConfig]("--port", port, "--bind", "127.0.0.1", "--control-port", strconv.Itoa(freeport.Port(t)),
		"--dir", dir, "--save", "", "--appendonly", "yes", "--appendfsync", "always", "--aof-timestamp-enabled", "yes",
		"--backup-url", "file://"+store, "--backup-interval", "100ms")
	noError(t, err)
	node, err := backend.New(settings, slog.New(slog.DiscardHandler))
	noError(t, err)
	noError(t, node.Start())
	t.Cleanup(func() { noError(t, node.Close()) })
	conn, err := client.Dial(t.Context(), addr, client.Options{Timeout: time.Minute})
	noError(t, err)
	t.Cleanup(func() { conn.Close() })
	n := &backedUpNode{t, dir, port, conn}
	n.write()
	return n
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *backedUpNode) do(command string) string {
	v, err := n.conn.Do(n.t.Context(), strings.Fields(command)...)
	noError(n.t, err)
	return strings.TrimSpace(cli.RawBetween(v, " "))
}

// write runs commands, and waits until the store and the append-only file have them.
func (n *backedUpNode) write(commands ...string) {
	for _, command := range commands {
		n.do(command)
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	noError(n.t, poll.Until(ctx, 10*time.Millisecond, func() error {
		info := resp.ParseInfo(n.do("INFO persistence"))
		if info["holdfast_backup_state"] != "ok" || info.Int("holdfast_backup_age_seconds") > 0 || info.Int("aof_buffer_length") > 0 {
			return fmt.Errorf("the backup is behind: %v", info)
		}
		return nil
	}))
}

// wantBackup runs holdfast backup, and matches its output followed by "error: " and its error, or else by "done".
func wantBackup(t *testing.T, args, pattern string) []string {
	t.Helper()
	var out strings.Builder
	root := newRoot()
	root.SetArgs(strings.Fields("backup " + args))
	root.SetOut(&out)
	root.SetErr(io.Discard)
	if err := root.ExecuteContext(t.Context()); err != nil {
		fmt.Fprint(&out, "error: ", err)
	} else {
		out.WriteString("done")
	}
	found := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(out.String())
	if found == nil {
		t.Fatalf("backup %s printed this, which does not match %s:\n%s", args, pattern, &out)
	}
	return found
}

func TestBackupCommandWithEachSource(t *testing.T) {
	store, temp, files := t.TempDir(), t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temp)
	n := startBackedUpNode(t, store)
	n.write("SET old 1", "FLUSHALL", "SET new 2")
	then, server := files+"/then.rdb", " -p "+n.port
	for _, source := range []string{store, "file://" + store, n.dir, "file://" + n.dir} {
		wantBackup(t, "list "+source, `^group \w+: .*restorable .*done`)
		wantBackup(t, "list --json "+source, `"end": "0-\w+@\d+".*done`)
		wantBackup(t, "verify --max-age 1h "+source, `has 1 key\.\nValid\.\ndone`)
		wantBackup(t, "restore "+source+" --to last-flush -o "+then, `FLUSHALL at \d{4}-.* ago.*with 1 key\.\ndone`)
		wantBackup(t, "restore "+source+" --dry-run -o "+files+"/none", `would write .*done`)
		wantBackup(t, "restore "+source+" --to last-flush --replace --dry-run"+server, `dry run.*done`)
		wantBackup(t, "restore "+source+" --to 1000000000 -o "+then, `error: .*\d{4}-`)
		wantBackup(t, "restore "+source+" --to 9000000000"+server, `error: .*future.*Nothing was changed`)
		wantBackup(t, "restore "+source+server, `error: .*--replace.*Nothing was changed`)
		wantBackup(t, "list --group x "+source, `error: .*has no group x`)
	}
	noError(t, os.Link(then, store+"/dump.rdb")) // does not make the backup a node's directory
	for _, source := range []string{store, n.dir, store} {
		wantBackup(t, "restore "+source+" --to last-flush --replace"+server, `Restored 1 key.*done`)
		if got := n.do("KEYS *"); got != "old" {
			t.Errorf("after a restore from %s: %q", source, got)
		}
	}
	n.write("FLUSHALL", "FLUSHALL", "SET newest 3")
	for _, source := range []string{store, n.dir} {
		wantBackup(t, "restore "+source+" --to last-flush --replace"+server, `earlier FLUSHALL.*error: the backup has 0 keys`)
	}
	wantBackup(t, "restore "+gzipped(t, then)+" --keep-existing"+server, `done$`)
	if got := n.do("MGET old newest"); got != "1 3" {
		t.Errorf("after a restore from a compressed file: %q", got)
	}
	for args, want := range map[string]string{
		"list " + files + "/none":                                 "does not exist",
		"restore " + store + " --dry-run -o " + files + "/none/x": "cannot write",
		"list " + temp: "holds neither",
		"restore " + then + ".gz --to last-flush" + server:       "without --to",
		"restore " + store + " -o " + files:                      "is a directory",
		"restore " + store + " --db 1 -o " + then:                "--db does not apply",
		"restore file://" + store + " -o " + store + "/dump.rdb": "belongs to the source",
	} {
		wantBackup(t, args, "^error: .*"+want)
	}
	if left, _ := filepath.Glob(temp + "/*"); len(left) > 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}

func gzipped(t *testing.T, name string) string {
	plain, err := os.ReadFile(name)
	noError(t, err)
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(plain)
	noError(t, errors.Join(err, w.Close(), os.WriteFile(name+".gz", packed.Bytes(), 0o600)))
	return name + ".gz"
}

func TestBackupRestoreAsksForTheGroup(t *testing.T) {
	store := t.TempDir()
	startBackedUpNode(t, store).write("SET old 1")
	n := startBackedUpNode(t, store)
	wantBackup(t, "list "+store, `most recently written.*done`)
	wantBackup(t, "restore "+store+" -p "+n.port, `Which one.*the group that you restore into`)
	old := wantBackup(t, "restore "+store+" -p "+n.port, `--group (\w{8})\w* +\([^)]*\)\n`)[1]
	wantBackup(t, "restore "+store+" -p "+n.port+" --group "+old, `Restored 1 key.*done`)
}

func TestRestoreNoticesThatANodesFilesAreBehind(t *testing.T) {
	temp, stale := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temp)
	n := startBackedUpNode(t, t.TempDir())
	n.write("SET old 1", "FLUSHALL")
	noError(t, os.CopyFS(stale, os.DirFS(n.dir+"/appendonlydir")))
	files, _ := filepath.Glob(stale + "/*")
	for _, name := range files {
		noError(t, os.Chtimes(name, time.Time{}, time.Now().Add(-time.Hour)))
	}
	args := "restore " + stale + " --to last-flush --replace --dry-run -p " + n.port
	wantBackup(t, args, `dry run.*done`)
	n.write("SET new 2", "FLUSHALL")
	wantBackup(t, args, `error: .*may lack the server's last writes.*confirm this state`)

	kept, err := restore.NamedTempFile()
	noError(t, errors.Join(err, kept.Close()))
	wantBackup(t, args+" --to 1000000000", `error: .*too early.*cli --restore \S*`+regexp.QuoteMeta(filepath.Base(kept.Name())))
}
