package backup

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

const bucketPrefix = "backup"

// store is an S3 server with the backup of one group. The nodes reach it through the relay, and the test directly.
type store struct {
	*testkit.S3
	t      *testing.T
	relay  *relay
	url    string
	output string // the file that restore writes
}

func startStore(t *testing.T) *store {
	t.Helper()
	s := &store{S3: testkit.StartS3(t), t: t, output: filepath.Join(t.TempDir(), "restored.rdb")}
	s.url, s.relay = s.URL(bucketPrefix), startRelay(t, s.Addr)
	return s
}

func (s *store) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) relayedURL() string { return strings.Replace(s.url, s.Addr, s.relay.addr, 1) }

// run runs a subcommand of `holdfast backup`.
func (s *store) run(subcommand string, flags ...string) (stdout string, err error) {
	s.t.Helper()
	args := append([]string{"backup", subcommand, s.url, "--credentials", s.Credentials}, flags...)
	stdout, stderr, status := harness.Execute(s.t, 10*time.Minute, args...)
	if status != 0 {
		err = fmt.Errorf("status %d: %s%s", status, stdout, stderr)
	}
	return stdout, err
}

// target returns the value of --to for a second.
func target(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// namesRestorable matches an error that says which times can be restored, or that none can.
var namesRestorable = regexp.MustCompile(`these times can be restored: .*\d\d:\d\d:\d\d|no time can be restored`)

func (s *store) restore(target string) (state, error) {
	s.t.Helper()
	defer os.Remove(s.output)
	if _, err := s.run("restore", "--to", target, "--output", s.output); err != nil {
		if _, missing := os.Stat(s.output); missing == nil {
			s.t.Errorf("a restore that failed has left its output: %v", err)
		}
		return nil, err
	}
	restored, err := readSnapshot(s.output)
	s.must(err)
	return restored, nil
}

func (s *store) verify() error {
	_, err := s.run("verify")
	return err
}

func (s *store) mustVerify() {
	s.t.Helper()
	if err := s.verify(); err != nil {
		s.t.Errorf("verify: %v", err)
	}
}

// timeRange is a range in the output of `list`.
type timeRange struct {
	From, To            time.Time
	Snapshots, Segments int
	End                 string
	Undone              bool
}

type ranges []timeRange

func (s *store) list() ranges {
	s.t.Helper()
	out, err := s.run("list", "--json")
	s.must(err)
	var groups []struct{ Ranges ranges }
	if err := json.Unmarshal([]byte(out), &groups); err != nil || len(groups) != 1 || len(groups[0].Ranges.kept()) == 0 {
		s.t.Fatalf("want one group with a range (%v): %s", err, out)
	}
	return groups[0].Ranges
}

// kept returns the ranges that no failover has undone.
func (all ranges) kept() ranges {
	return slices.DeleteFunc(slices.Clone(all), func(r timeRange) bool { return r.Undone })
}

func (all ranges) periods() (spans periods) {
	for _, r := range all {
		spans = append(spans, period{r.From, r.To})
	}
	return spans
}

func (all ranges) String() (text string) {
	for _, r := range all {
		text += fmt.Sprintf("%s to %s: %d snapshots, %d segments, undone %t, ends at %s\n", target(r.From), target(r.To), r.Snapshots, r.Segments, r.Undone, r.End)
	}
	return text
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
