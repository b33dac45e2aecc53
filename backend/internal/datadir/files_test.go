package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Released nodes read and write these files: their bytes must not change, except for the checksum, which they skip.
func TestFilesInDir(t *testing.T) {
	dir := t.TempDir()
	is := func(name, want string) {
		t.Helper()
		fields := strings.TrimSuffix(want, "}\n")
		want = fmt.Sprintf(`%s,"checksum":"%08x"}`+"\n", fields, crc32.ChecksumIEEE([]byte(fields)))
		if b, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(b) != want {
			t.Errorf("%s: %q, %v; want %q", name, b, err, want)
		}
	}
	if _, found, err := ReadPromise(dir); found || err != nil {
		t.Errorf("an empty directory has a promise, or %v", err)
	}
	for want, p := range map[string]Promise{
		`{"group":"g1","promised_epoch":7}` + "\n":                 {Group: "g1", Epoch: 7},
		`{"group":"g1","promised_epoch":8,"founding":"f1"}` + "\n": {Group: "g1", Epoch: 8, Founding: "f1"},
	} {
		if err := p.Write(dir); err != nil {
			t.Fatal(err)
		}
		is("epoch", want)
		if got, found, err := ReadPromise(dir); got != p || !found || err != nil {
			t.Errorf("%+v was read as %+v, %v", p, got, err)
		}
	}
	l := &Sentinels{Group: "g1", Name: "mymaster", Addrs: []string{"a:26379", "b:26379"}}
	if err := l.Write(dir); err != nil {
		t.Fatal(err)
	}
	is("sentinels", `{"group":"g1","name":"mymaster","sentinels":["a:26379","b:26379"]}`+"\n")

	id := NewID()
	err := WriteID(dir, id, nil)
	if err != nil {
		t.Fatal(err)
	}
	mark := func(name string) string { return releasedMark(t, filepath.Join(dir, name)) }
	is("node-id", `{"id":"`+id+`",`+mark("node-id")+"}\n")
	p := &Proof{Incarnation: strings.Repeat("ab", 20), By: ByEnd, ReplID: strings.Repeat("cd", 20), Epoch: 3, Offset: 1234}
	if err := p.Write(dir); err != nil {
		t.Fatal(err)
	}
	is("incarnation", `{"incarnation":"abababababababababababababababababababab","by":"a clean end",`+
		`"replid":"cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd","data_epoch":3,"offset":1234,`+mark("incarnation")+"}\n")
}

// A node must not guess what it has promised, but may forget where the sentinels are.
func TestDamagedFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{PromiseFile, SentinelsFile, ProofFile} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, found, err := ReadPromise(dir); !found || err == nil {
		t.Errorf("the promise: found %v, %v", found, err)
	}
	if l, err := ReadSentinels(dir); l == nil || len(l.Addrs) > 0 || err == nil {
		t.Errorf("the sentinels: %+v, %v", l, err)
	}
	if _, err := ReadProof(dir); err == nil {
		t.Error("a damaged proof counts")
	}
	if err := new(Ledger).RemoveProof(dir); err != nil {
		t.Error(err)
	}
	if _, err := ReadProof(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a removed proof: %v", err)
	}
}

// A proof counts in the directory in which it was written only.
func TestCopiedProof(t *testing.T) {
	dir, _ := inDir(t)
	p := &Proof{Incarnation: strings.Repeat("a", 40), By: ByLog, ReplID: strings.Repeat("b", 40), Epoch: 1, Offset: 2}
	if err := errors.Join(p.Write(dir), Promise{Group: "g"}.Write(dir)); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadProof(dir); err != nil || got.Incarnation != p.Incarnation {
		t.Errorf("at home: %+v, %v", got, err)
	}
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadProof(copied); err == nil {
		t.Error("a copy counts")
	}
}

// releasedMark returns the fields that 0.2.0 stores in a file to recognize it. It asks the kernel itself.
func releasedMark(t *testing.T, file string) string {
	t.Helper()
	var s unix.Statx_t
	var system unix.Statfs_t
	if err := errors.Join(unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_INO|unix.STATX_BTIME, &s), unix.Statfs(file, &system)); err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf(`"inode":%d`, s.Ino)
	if s.Mask&unix.STATX_BTIME != 0 {
		text += fmt.Sprintf(`,"born":%q`, time.Unix(s.Btime.Sec, int64(s.Btime.Nsec)).UTC().Format("2006-01-02T15:04:05.999999999Z"))
	}
	if slices.Contains([]int64{0xef53, 0x9123683e, 0x2fc12fc1}, int64(system.Type)) { // ext4, btrfs and ZFS
		text += fmt.Sprintf(`,"volume":"%08x%08x"`, uint32(system.Fsid.Val[0]), uint32(system.Fsid.Val[1]))
	}
	return text
}

// A node-id as 0.2.0 wrote it is valid in its own file, and in no other.
func TestReleasedIDIsRead(t *testing.T) {
	dir, id := t.TempDir(), strings.Repeat("5e", 20)
	file := filepath.Join(dir, "node-id")
	read := func(mark string) (string, error) {
		if err := os.WriteFile(file, []byte(`{"id":"`+id+`",`+mark+"}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return ReadID(dir)
	}
	if _, err := read(`"inode":131,"born":"2026-03-12T22:03:41.52Z","volume":"0a1b2c3d4e5f6071"`); !errors.Is(err, ErrCopied) {
		t.Errorf("with the mark of another file: %v", err)
	}
	if got, err := read(releasedMark(t, file)); got != id || err != nil {
		t.Errorf("with its own mark: %q, %v", got, err)
	}
}
