package operations

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var allFileForms = flag.Bool("files.all", false, "TestEveryFileInEveryForm combines every encoding with every placement and syntax")

// Components and tools read all their files in every ordinary form, and a rewrite preserves the form.
func TestEveryFileInEveryForm(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for e, encoding := range fileEncodings {
		for p, form := range filePlacements {
			for x, syntax := range []string{"conf", "toml"} {
				if !*allFileForms && (e != p || x != e%2) {
					continue
				}
				form.encode = encoding.encode
				t.Run(encoding.name+","+form.name+","+syntax, func(t *testing.T) {
					site := fileSite{form, syntax}
					t.Run("node", site.nodeFiles)
					t.Run("password", site.passwordFile)
					t.Run("data", site.dataFiles)
					t.Run("sentinel", site.sentinelFiles)
				})
			}
		}
	}
}

// fileSite is an installation whose files all have one form.
type fileSite struct {
	fileForm
	syntax string
}

// config writes a configuration file from pairs of directive and value.
func (s fileSite) config(t *testing.T, dir string, pairs ...string) string {
	text, format := "", map[string]string{"conf": "%s %q\n", "toml": "%s = %q\n"}[s.syntax]
	for i := 0; i < len(pairs); i += 2 {
		text += fmt.Sprintf(format, pairs[i], pairs[i+1])
	}
	return s.write(t, dir, "holdfast."+s.syntax, text+"# the end\n")
}

// nodeFiles covers configuration, includes, ACL file and certificates, and the input of proxy and cli.
func (s fileSite) nodeFiles(t *testing.T) {
	dir, tlsPort := t.TempDir(), strconv.Itoa(freeport.Port(t))
	certText, keyText, _ := strings.Cut(contentOf(t, selfsigned.File(t, "node")), "-----BEGIN EC")
	cert, key := s.write(t, dir, "node.crt", certText), s.write(t, dir, "node.key", "-----BEGIN EC"+keyText)
	caDir := filepath.Dir(s.write(t, s.path(dir, "ca"), "ca.pem", certText))
	bundle := fileForm{}.write(t, dir, "bundle.pem", s.encode(contentOf(t, selfsigned.File(t, "other")))+s.encode(certText))
	users := s.write(t, dir, "users.acl", "user app on >pw ~* +@all\nuser default on nopass ~* &* +@all\n")
	s.config(t, dir+"/conf.d", "maxmemory-samples", "9")
	file := s.config(t, dir, "aclfile", users, "tls-port", tlsPort, "tls-cert-file", cert, "tls-key-file", key, "tls-ca-cert-file", bundle)
	node := startWithFiles(t, "node", dir, file, "--include", dir+"/conf.d/*")
	node.expect("OK", "AUTH", "app", "pw")
	node.expect("9", "CONFIG", "GET", "maxmemory-samples")
	node.expect("OK", "CONFIG", "SET", "hz", "33")
	s.checkRewrite(t, file, "33", func() { node.expect("OK", "CONFIG", "REWRITE") })
	node.expect("OK", "ACL", "SETUSER", "added")
	s.checkRewrite(t, users, "user added", func() { node.expect("OK", "ACL", "SAVE") })
	node.expect("OK", "ACL", "LOAD")

	cli := func(input string, args ...string) {
		cmd := exec.CommandContext(t.Context(), harness.Program(), append([]string{"cli", "-p", tlsPort, "--tls", "--cert", cert, "--key", key, "--cacertdir", caDir}, args...)...)
		cmd.Stdin = strings.NewReader(s.encode(input))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("cli %v: %v: %s", args, err, out)
		}
	}
	cli("APPEND k ä\nAPPEND k b\n")
	cli("APPEND k c\nAPPEND k d\n", "--pipe")
	cli("", "--eval", s.write(t, dir, "append.lua", "#!lua\n-- a comment\nreturn redis.call('APPEND', 'k', 'é')\n"))
	startWithFiles(t, "proxy", dir, s.config(t, dir+"/proxy", "master", node.addr)).expect("äbcdé", "GET", "k")
}

func (s fileSite) passwordFile(t *testing.T) {
	dir := t.TempDir()
	file := s.write(t, dir, "password.txt", "nëw\nold\n")
	node := startWithFiles(t, "node", dir, "--password-file", file)
	node.expect("NOAUTH", "PING")
	node.expect("OK", "AUTH", "nëw")
	node.expect("OK", "AUTH", "old")
	if out, errs, _ := harness.Execute(t, time.Minute, "cli", "-u", "redis://"+node.addr, "--password-file", file, "PING"); out != "PONG\n" {
		t.Errorf("cli: %s%s", out, errs)
	}
}

// dataFiles covers snapshot, append-only files and the state that a node keeps for its group.
func (s fileSite) dataFiles(t *testing.T) {
	dir := s.path(t.TempDir(), "data")
	fileForm{place: s.place}.write(t, dir, "dump.rdb", snapshotOf("REDIS0010", "\x00\x01a\x03one"))
	node := startWithFiles(t, "node", dir, "--appendonly", "yes")
	node.expect("6", "APPEND", "a", "two")
	node.stop()
	manifest := dir + "/appendonlydir/appendonly.aof.manifest"
	s.convert(t, manifest)
	if out, errs, status := harness.Execute(t, time.Minute, "check-aof", manifest); status != 0 {
		t.Errorf("check-aof: %s%s", out, errs)
	}
	node.start()
	node.expect("onetwo", "GET", "a")
	node.stop()
	s.convert(t, fileForm{}.write(t, dir, "epoch", `{"group":"g1","promised_epoch":7}`+"\n"))
	node.start()
	node.expect("'g1'", "REPLICAOF", "NO", "ONE")
}

func (s fileSite) sentinelFiles(t *testing.T) {
	dir, id := t.TempDir(), strings.Repeat("5a", 20)
	s.convert(t, fileForm{}.write(t, dir, "sentinel-id", id+"\n"))
	s.convert(t, fileForm{}.write(t, dir, "failovers.json", `{"version":1}`+"\n"))
	users := s.write(t, dir, "users.acl", "user app on >pw +@all\nuser other off\n")
	file := s.config(t, dir, "aclfile", users)
	script := s.write(t, dir, "notify.sh", "#!/usr/bin/env sh\nif true; then\n: > '"+dir+"'/called$1\nfi\n")
	harness.Must(t, os.Chmod(script, 0o500))
	sentinel := startWithFiles(t, "sentinel", dir, file, "--monitor.m.master", harness.Local(freeport.Port(t)), "--monitor.m.notification-script", script)
	sentinel.expect(id, "SENTINEL", "MYID")
	sentinel.expect("OK", "AUTH", "app", "pw")
	s.checkRewrite(t, users, "user default", func() { sentinel.expect("OK", "ACL", "SAVE") })
	s.checkRewrite(t, file, "verbose", func() { sentinel.expect("OK", "SENTINEL", "CONFIG", "SET", "loglevel", "verbose") })
	harness.Await(t, time.Minute, "the script runs", func() error {
		_, _ = harness.Do(t, time.Second, sentinel.addr, "SENTINEL", "SET", "m", "quorum", "1") // fails until the sentinel leads
		_, err := os.Stat(dir + "/called+set")
		return err
	})
	sentinel.stop()
	if log := sentinel.process.Out.String(); strings.Contains(log, "cannot be read") {
		t.Error(log)
	}
}

// A container sees a file as a mount point, which cannot be renamed, and often in a read-only directory.
func TestRewriteOfMountedFiles(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.Require(t, "mount", exec.Command("unshare", "-rm", "true").Run())
	for mounts, reply := range map[string]string{
		`mount --bind "$F" "$F"`: "OK",
		`mount --bind "$F" "$F" && mount --rbind "$D" "$D" && mount -o remount,bind,ro "$D"`: "OK",
		`mount --bind "$F" "$F" && mount -o remount,bind,ro "$F"`:                            "read-only file system",
	} {
		file := fileForm{}.write(t, t.TempDir(), "redis.conf", "hz 20\n")
		node := newFileUser(t, "node", t.TempDir(), file)
		node.args = append([]string{"env", "F=" + file, "D=" + filepath.Dir(file), "unshare", "-rm", "sh", "-c", mounts + ` && exec "$@"`, "sh"}, node.args...)
		node.start()
		for _, hz := range []string{"300", "4"} {
			node.expect("OK", "CONFIG", "SET", "hz", hz)
			node.expect(reply, "CONFIG", "REWRITE")
			if text := contentOf(t, file); reply == "OK" && !strings.HasPrefix(text, "hz "+hz+"\n") || reply != "OK" && text != "hz 20\n" {
				t.Errorf("after %s the file is %q", mounts, text)
			}
		}
		node.stop()
	}
}

func TestBackupFollowsALink(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	node := startWithFiles(t, "node", t.TempDir())
	link := filePlacements[0].write(t, t.TempDir(), "backup.rdb", "old")
	target, err := filepath.EvalSymlinks(link)
	harness.Must(t, err)
	if _, errs, _ := harness.Execute(t, time.Minute, "cli", "-u", "redis://"+node.addr, "--rdb", link); !strings.HasPrefix(contentOf(t, target), "REDIS") {
		t.Errorf("the target of the link was not written: %s", errs)
	}
}

// snapshotOf returns an RDB file without a checksum.
func snapshotOf(magic, body string) string { return magic + body + "\xff" + strings.Repeat("\x00", 8) }

// An intact snapshot that a node cannot load is not reported as damaged.
func TestAdviceForIntactSnapshots(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const moduleID = "\x45\xe2\x52\x38\xdf\x91\x2c\x03" // ReJSON-RL, version 3
	for want, content := range map[string]string{
		"databases":      snapshotOf("REDIS0011", "\xfe\x14\x00\x01a\x01b"),
		"an array":       snapshotOf("REDIS0014", "\x1c\x01a\x00"),
		"RDB version 15": snapshotOf("REDIS0015", "\x28\x01a\x00"),
		"RDB version 81": snapshotOf("VALKEY081", "\x18\x01a\x00"),
		"version 8.2.1":  snapshotOf("REDIS0012", "\xfa\x09redis-ver\x058.2.1\x07\x01a\x81"+moduleID),
	} {
		dir := filepath.Dir(fileForm{}.write(t, t.TempDir(), "dump.rdb", content))
		_, errs, status := harness.Execute(t, time.Minute, newFileUser(t, "node", dir).args[1:]...)
		if status == 0 || !strings.Contains(errs, want) || strings.Contains(errs, "start empty") || strings.Contains(errs, "integrity") {
			t.Errorf("want advice with %q, got status %d: %s", want, status, errs)
		}
	}
}

// fileUser is one component that can be restarted with the same files.
type fileUser struct {
	t       *testing.T
	args    []string
	addr    string
	process *harness.Daemon
}

func newFileUser(t *testing.T, component, dir string, args ...string) *fileUser {
	port := freeport.Range(t, 2)
	args = append(append([]string{harness.Program(), component}, args...), "--port", strconv.Itoa(port), "--dir", dir)
	switch component {
	case "node":
		args = append(args, "--control-port", strconv.Itoa(port+1), "--save", "")
	case "sentinel":
		args = append(args, "--raft.single", "yes", "--raft.listen", harness.Local(port+1), "--raft.timeout", "50ms")
	}
	return &fileUser{t: t, args: args, addr: harness.Local(port), process: harness.NewDaemon(t, "the "+component)}
}

func startWithFiles(t *testing.T, component, dir string, args ...string) *fileUser {
	t.Helper()
	u := newFileUser(t, component, dir, args...)
	u.start()
	return u
}

func (u *fileUser) stop() { u.process.Stop(context.Background(), 30*time.Second) }

func (u *fileUser) start() {
	u.t.Helper()
	u.process.Start(exec.Command(u.args[0], u.args[1:]...))
	harness.Await(u.t, 20*time.Second, "the component serves", func() error {
		if !u.process.Running() {
			u.t.Fatal("the component did not start")
		}
		v, err := harness.Do(u.t, 5*time.Second, u.addr, "INFO")
		if err != nil && strings.HasPrefix(err.Error(), "NOAUTH") {
			return nil
		}
		if strings.Contains(v.Text, "\nloading:1") {
			return errors.New("it is loading")
		}
		return err
	})
}

// reply returns a command's error, or its reply with the elements of an array joined by spaces.
func (u *fileUser) reply(args ...string) string {
	v, err := harness.Do(u.t, time.Minute, u.addr, args...)
	switch {
	case err != nil:
		return err.Error()
	case v.Kind == ':':
		return strconv.FormatInt(v.Int, 10)
	}
	for _, e := range v.Elems {
		v.Text += e.Text + " "
	}
	return v.Text
}

func (u *fileUser) expect(want string, args ...string) {
	u.t.Helper()
	if got := u.reply(args...); !strings.Contains(got, want) {
		u.t.Errorf("%q: got %q, want %q", args, got, want)
	}
}
