package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/backend"
	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// newIdentity returns the flag that names a new private key, and the public key.
func newIdentity(t *testing.T) (flag, public string) {
	key, err := age.GenerateX25519Identity()
	noError(t, err)
	file := filepath.Join(t.TempDir(), "key")
	noError(t, os.WriteFile(file, []byte(key.String()), 0o600))
	return " --identity " + file, key.Recipient().String()
}

// startEncrypting starts a node that saves its data in dir when it stops.
func startEncrypting(t *testing.T, dir, store, recipients string) (n *backedUpNode, stop func()) {
	port := strconv.Itoa(freeport.Port(t))
	settings, err := conf.New[conf.NodeConfig]("--port", port, "--bind", "127.0.0.1", "--control-port", strconv.Itoa(freeport.Port(t)), "--dir", dir,
		"--appendonly", "yes", "--backup-url", "file://"+store, "--backup-interval", "10ms", "--backup-recipients", recipients)
	noError(t, err)
	node, err := backend.New(settings, slog.New(slog.DiscardHandler))
	noError(t, err)
	noError(t, node.Start())
	stop = sync.OnceFunc(func() { noError(t, node.Close()) })
	t.Cleanup(stop)
	conn, err := client.Dial(t.Context(), "127.0.0.1:"+port, client.Options{Timeout: time.Minute})
	noError(t, err)
	t.Cleanup(func() { conn.Close() })
	n = &backedUpNode{t: t, dir: dir, port: port, conn: conn}
	n.write()
	return n, stop
}

func TestMisplacedPrivateKeyIsRefusedAndNotShown(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	noError(t, err)
	for _, name := range []string{"node.toml", "node.conf"} {
		for _, line := range []string{`backup-recipients %s`, `backup-recipients = %s`, `backup-recipients = ["%s"]`, `backup-recipients = '"%s'`,
			`backup-recipient %s`, `backup-identity %s`, `backup-identity = "%s"`, "backup-recipients age1\n%s"} {
			file := filepath.Join(t.TempDir(), name)
			noError(t, os.WriteFile(file, fmt.Appendf(nil, line, key), 0o600))
			if err := checkSettings[conf.NodeConfig]([]string{file}); err == nil || strings.Contains(strings.ToUpper(err.Error()), key.String()[16:36]) {
				t.Errorf("%s with %s: %v", name, line, err)
			}
		}
	}
}

func TestTimeBeforeEncryptionNeedsNoKey(t *testing.T) {
	t.Parallel()
	nextSecond := func() string {
		next := time.Unix(time.Now().Unix()+1, 0)
		time.Sleep(time.Until(next))
		return fmt.Sprint(next.Unix())
	}
	key, public := newIdentity(t)
	dir, store := t.TempDir(), t.TempDir()
	n, stop := startEncrypting(t, dir, store, "")
	n.write("SET a v")
	stop()
	before := nextSecond()
	n, _ = startEncrypting(t, dir, store, public)
	n.write("SET b v")
	after := nextSecond()
	n.write("SET c v")
	restore := "restore " + store + " --dry-run -o " + dir + "/out --to "
	wantBackup(t, restore+before, "with 1 key.*done")
	wantBackup(t, restore+after, "error: .*no key was given")
	wantBackup(t, restore+after+key, "with 2 keys.*done")

	snapshots, _ := filepath.Glob(store + "/*/*/*.rdb")
	newest := slices.MaxFunc(snapshots, func(a, b string) int { return strings.Compare(filepath.Base(a), filepath.Base(b)) })
	wantBackup(t, "verify "+newest+key, "error: .*decrypt the file with age -d")
}

func TestChangedKeysLeaveEverythingRestorable(t *testing.T) {
	keyA, a := newIdentity(t)
	keyB, b := newIdentity(t)
	dir, store := t.TempDir(), t.TempDir()
	restore := "restore " + store + " --dry-run -o " + dir + "/out"
	var earlier []string
	for i, step := range []struct {
		recipients, key, wrong string
		snapshots              int
	}{{"", "", "", 1}, {a, keyA, keyB, 2}, {b, keyB, keyA, 3}, {a + "," + b, keyA, "", 4}, {b + " " + a, keyB, "", 4}, {"", "", "", 5}} {
		n, stop := startEncrypting(t, dir, store, step.recipients)
		n.write(fmt.Sprint("SET k", i, " v"))
		stop()
		if names, _ := filepath.Glob(store + "/*/*/*.rdb"); len(names) != step.snapshots {
			t.Fatalf("step %d: the snapshots are %v", i, names)
		}
		wantBackup(t, restore+step.key, fmt.Sprint("with ", i+1, " key.*done"))
		earlier = append(earlier, wantBackup(t, "list --json "+store, `.*"end": "(\S+)".*done`)[1])
		if step.wrong != "" {
			wantBackup(t, restore, `error: cannot read \S+ it is encrypted, and no key .* of `+step.recipients+"$")
			wantBackup(t, restore+step.wrong, `error: cannot read \S+ it is encrypted, and the wrong key .* of `+step.recipients+"$")
			wantBackup(t, restore+step.wrong+" --to last-flush", `error: .*the wrong key`)
		}
	}
	for i, position := range earlier {
		wantBackup(t, restore+keyA+keyB+" --to "+position, fmt.Sprint("with ", i+1, " key.*done"))
	}
	wantBackup(t, "verify "+store+keyA, `error: .*the wrong key .* of `+b)
	wantBackup(t, "verify "+store, `error: .*no key .* of age1\w+ or age1`) // the third key that it lacks
	wantBackup(t, "verify "+store+keyA+keyB, `Valid\.\ndone`)
	other := startBackedUpNode(t, t.TempDir())
	wantBackup(t, "restore "+store+keyA+keyB+" -p "+other.port, `backup restore [^\n]*`+keyA+keyB+` .*done`)
}

// awaitEncryptedGroup waits until the node names a group whose encryption it does not continue, or none.
func (n *backedUpNode) awaitEncryptedGroup(want string) {
	n.t.Helper()
	testkit.Eventually(n.t, "the encrypted group is "+strconv.Quote(want), func() bool {
		return resp.ParseInfo(n.do("INFO persistence"))["holdfast_backup_encrypted_group"] == want
	})
}

func TestOmittedRecipientsAreReportedUntilTheEncryptedObjectsExpire(t *testing.T) {
	t.Parallel()
	_, public := newIdentity(t)
	dir, store := t.TempDir(), t.TempDir()
	for _, recipients := range []string{public, "", "", public} {
		n, stop := startEncrypting(t, dir, store, recipients)
		n.write("INCR a")
		if recipients == "" {
			n.awaitEncryptedGroup(wantBackup(t, "list "+store, `group (\w+)`)[1])
		} else {
			n.awaitEncryptedGroup("")
		}
		stop()
	}
	encrypted := `encrypted: \S+ to \S+, for ` + public + `\n`
	wantBackup(t, "list "+store, `LAST POSITION\n.*`+encrypted+`in the clear: \S+ to \S+\n`+encrypted+`done`)
	wantBackup(t, "list --json "+store, `"encrypted": false.*`+public+`.*"recipients": "".*`+public)

	n, _ := startEncrypting(t, dir, store, "")
	n.write("CONFIG SET backup-retention 1s backup-snapshot-interval 1s")
	n.awaitEncryptedGroup("")
}

func TestRebuildWithoutRecipientsIsReported(t *testing.T) {
	t.Parallel()
	key, public := newIdentity(t)
	store := t.TempDir()
	lost, stop := startEncrypting(t, t.TempDir(), store, public)
	lost.write("SET a v")
	lost.write("CONFIG SET backup-snapshot-interval 1s")
	testkit.Eventually(t, "the term has two snapshots", func() bool {
		lost.write("INCR b")
		return wantBackup(t, "list --json "+store, `"snapshots": (\d+)`)[1] != "1"
	})
	stop()
	old := wantBackup(t, "list --json "+store, `"group": "(\w+)".*"encrypted": true`)[1]
	plain, _ := startEncrypting(t, t.TempDir(), store, "")
	encrypting, _ := startEncrypting(t, t.TempDir(), t.TempDir(), public)
	plain.awaitEncryptedGroup(old)
	for target, warns := range map[string]bool{"--replace -p " + plain.port: true, "--replace -p " + encrypting.port: false, "-o " + t.TempDir() + "/out": true} {
		for _, mode := range []string{" --dry-run ", " "} {
			said := wantBackup(t, "restore "+store+key+" --group "+old+mode+target, `((?:Warning: [^\n]*\n)+).*done$`)
			if strings.Contains(said[1], "in the clear") != warns {
				t.Errorf("%s%s: %s", mode, target, said[0])
			}
		}
	}
	segments, _ := filepath.Glob(filepath.Join(store, old, "*", "*.zst"))
	for _, name := range segments {
		noError(t, os.Remove(name))
	}
	wantBackup(t, "list "+store, `\nencrypted: `) // by the snapshots alone
	noError(t, os.RemoveAll(filepath.Join(store, old)))
	plain.awaitEncryptedGroup("")
}
