package backup

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

const bucketPrefix = "backup"

// store is an S3 server with the backup of one group. The nodes reach it through the relay, and the test directly.
type store struct {
	*testkit.S3
	source
	relay *relay
}

func startStore(t *testing.T) *store {
	t.Helper()
	server := testkit.StartS3(t)
	return &store{S3: server, relay: startRelay(t, anyPort, server.Addr), source: source{
		t: t, url: server.URL(bucketPrefix), credentials: server.Credentials, output: filepath.Join(t.TempDir(), "restored.rdb"),
	}}
}

// newRecipient gives the commands a private key, and returns the public one.
func (s *store) newRecipient() string {
	identity, err := age.GenerateX25519Identity()
	s.must(err)
	s.identity = filepath.Join(s.t.TempDir(), "identity")
	s.must(os.WriteFile(s.identity, []byte(identity.String()+"\n"), 0o600))
	return identity.Recipient().String()
}

func (s *store) relayedURL() string { return strings.Replace(s.url, s.Addr, s.relay.addr, 1) }

// with returns the store as a source that has a fault. The nodes are not affected.
func (s *store) with(f fault) source {
	r := startRelay(s.t, anyPort, s.Addr)
	r.inject(f)
	return s.at(strings.Replace(s.url, s.Addr, r.addr, 1))
}

// copyAside copies the backup to a new directory. Hard links keep the server's attributes of each object.
func (s *store) copyAside() (dir string) {
	dir = s.t.TempDir()
	harness.MustRun(s.t, "cp", "-al", filepath.Join(s.Dir, bucketPrefix)+"/.", dir)
	return dir
}

// putBack returns to the store what was deleted since copyAside.
func (s *store) putBack(dir string) {
	harness.MustRun(s.t, "cp", "-alu", dir+"/.", filepath.Join(s.Dir, bucketPrefix))
}

// object is a snapshot or a segment, as its name describes it. A snapshot has from == to.
type object struct {
	name     string
	from, to int64
	time     time.Time
}

func (o object) isSnapshot() bool { return path.Ext(o.name) == ".rdb" }

// leavesHole reports whether the deletion of o can be noticed: a segment of the same master follows it, and no other
// object has its end. Without that, the backup looks like one that ended, or had an outage.
func (o object) leavesHole(all []object) bool {
	follower := slices.IndexFunc(all, func(f object) bool { return f.from == o.to && f.from < f.to && path.Dir(f.name) == path.Dir(o.name) })
	return o.from < o.to && follower >= 0 && !slices.ContainsFunc(all, func(other object) bool {
		return other != o && other != all[follower] && other.from < all[follower].to && other.to > o.from
	})
}

// objects lists the server's files. It makes no request.
func (s *store) objects() (all []object) {
	s.t.Helper()
	names, err := fs.Glob(os.DirFS(s.Dir), bucketPrefix+"/*/*/*Z.*")
	s.must(err)
	for _, name := range names {
		stem, _, _ := strings.Cut(path.Base(name), ".")
		parts := strings.Split(stem, "-")
		at, err := time.Parse("20060102T150405Z", parts[len(parts)-1])
		s.must(err)
		all = append(all, object{name, integer(parts[0]), integer(parts[len(parts)-2]), at})
	}
	return all
}

func (s *store) snapshots() []object {
	return slices.DeleteFunc(s.objects(), func(o object) bool { return !o.isSnapshot() })
}

func (s *store) has(name string) bool {
	_, err := os.Stat(filepath.Join(s.Dir, name))
	return err == nil
}

// added returns the objects that are not among the earlier ones.
func (s *store) added(earlier []object) []object {
	return slices.DeleteFunc(s.objects(), func(o object) bool { return slices.Contains(earlier, o) })
}

// missing returns those of the earlier objects that the store has lost.
func (s *store) missing(earlier []object) []object {
	return slices.DeleteFunc(slices.Clone(earlier), func(o object) bool { return s.has(o.name) })
}

func (s *store) read(o object) []byte {
	s.t.Helper()
	content, err := os.ReadFile(filepath.Join(s.Dir, o.name))
	s.must(err)
	return content
}

// overwrite changes an object's file as a failing disk would: its time and its attributes stay.
func (s *store) overwrite(o object, content []byte) {
	s.t.Helper()
	file := filepath.Join(s.Dir, o.name)
	before, err := os.Stat(file)
	s.must(err)
	s.must(os.WriteFile(file, content, 0o600))
	s.must(os.Chtimes(file, before.ModTime(), before.ModTime()))
}

// remove moves an object out of the bucket, and returns a function that moves it back.
func (s *store) remove(o object) (undo func()) {
	s.t.Helper()
	file, aside := filepath.Join(s.Dir, o.name), filepath.Join(s.t.TempDir(), "object")
	s.must(os.Rename(file, aside))
	return func() { s.must(os.Rename(aside, file)) }
}
