package consensus

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

func TestRepairNeedsAMajorityWithTheSameLog(t *testing.T) {
	all := []Member{{"a", "a:1"}, {"b", "b:1"}, {"c", "c:1"}}
	intact, pair := Identity{Members: all, Foundings: []string{"f"}}, Identity{Members: all[:2], Foundings: []string{"f"}}
	for name, answers := range map[string][]Identity{
		"intact":      {intact, intact},
		"silent":      {intact, {}},
		"emptied":     {intact, {Members: all}},
		"another log": {intact, {Members: all, Foundings: []string{"g"}}},
		"removed":     {intact, {Members: all[1:], Foundings: intact.Foundings}},
		"two members": {pair},

		"intact, without a founding":  {{Members: all}, {Members: all}},
		"emptied, without a founding": {{Members: all}, {Members: all, isNew: true}},
		"called by the emptied one":   {{Members: all, isNew: true}, {Members: all}},
	} {
		if got := answers[0].canRepair(all[0], answers); got != strings.HasPrefix(name, "intact") {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// Only s1 and s2 have a committed entry. If s1 gave up its log while s3 has none, the two would outvote s2.
func TestRepairWaitsForTheOthers(t *testing.T) {
	t.Parallel()
	c, _ := faultyTrio(t, nil)
	c.wrapDisk = nil
	c.stop("s3")
	c.dirs["s3"] = t.TempDir()
	c.commit("entry")
	c.stopAll()
	start := func(id string) { c.open(id, func(cfg *Config) { cfg.Timeout, cfg.Join = shortTimeout, id == "s1" }) }
	cfg, garbage := c.config("s1"), bytes.Repeat([]byte("word "), 9000)
	cfg.Addr, cfg.Members, cfg.Join = cfg.ownAddr(), nil, true
	noError(t, os.WriteFile(cfg.storePath(), garbage, 0))
	repair := func(ctx context.Context) error {
		_, err := Open(cfg, &list{})
		damage, is := errors.AsType[*DamageError](err)
		if !is {
			t.Fatalf("Open returned %v", err)
		}
		return Repair(ctx, cfg, damage)
	}
	start("s2")
	briefly, cancel := context.WithTimeout(t.Context(), 6*shortTimeout)
	defer cancel()
	if repair(briefly) == nil {
		t.Fatal("it was repaired without a majority")
	}
	start("s3")
	patiently, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	noError(t, repair(patiently))
	if c.nodes["s3"].greeting().New() {
		t.Fatal("it was repaired while s3 has no log")
	}
	if kept, err := os.ReadFile(filepath.Join(conf.DamagedFiles(cfg.Dir)[0].Folder, "raft.db")); !bytes.Equal(kept, garbage) {
		t.Errorf("the file was not kept: %v", err)
	}
	start("s1")
	testkit.Eventually(t, "it has the log", func() bool { got, _ := c.lists["s1"].get(); return slices.Contains(got, "entry") })
}

func openError(dir string) error {
	n, err := openAlone(dir)
	if err == nil {
		err = n.Close()
	}
	return err
}

func TestWhatCountsAsDamage(t *testing.T) {
	t.Parallel()
	flipAfter := func(key string) func(db, snapshot string) error {
		return func(db, _ string) error {
			content, err := os.ReadFile(db)
			for _, rest := range bytes.Split(content, []byte(key))[1:] {
				rest[1] ^= 1
			}
			return errors.Join(err, os.WriteFile(db, content, 0))
		}
	}
	for name, c := range map[string]struct {
		change func(db, snapshot string) error
		want   string
	}{
		"the term":         {flipAfter(termKey), "damaged"},
		"the vote":         {flipAfter(candidateKey), "damaged"},
		"the vote's term":  {flipAfter(voteTermKey), "damaged"},
		"the address":      {flipAfter(string(addressKey)), "damaged"},
		"only snapshots":   {func(db, _ string) error { return os.Truncate(db, 0) }, "damaged"},
		"a missing state":  {func(_, s string) error { return os.Remove(s + "/state.bin") }, "damaged"},
		"0.4.0's snapshot": {func(_, s string) error { return os.Remove(s + "/meta.crc") }, "intact"},
		"0.4.0 has voted": {func(db, _ string) error {
			s, err := raftboltdb.NewBoltStore(db)
			return errors.Join(err, s.SetUint64([]byte(termKey), 9), s.Close())
		}, "intact"},
		"a read error": {func(_, s string) error {
			return errors.Join(os.Remove(s+"/state.bin"), os.Mkdir(s+"/state.bin", 0o700))
		}, "unreadable"},
		"a newer entry": {func(db, _ string) error {
			f, err := openFile(&Config{Dir: filepath.Dir(db)})
			return errors.Join(err, boltFile{f}.write(nil, []logChange{{entry: &raft.Log{Index: 20, Type: 99}}}), f.Close())
		}, "unreadable"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, _ := usedDir(t)
			taken, _ := snapshotFiles{dir: dir}.List()
			noError(t, c.change(filepath.Join(dir, "raft.db"), filepath.Join(dir, "snapshots", taken[0].ID)))
			for range 2 { // a restart does not change the verdict
				if err := openError(dir); (err == nil) != (c.want == "intact") || errors.Is(err, conf.ErrDamaged) != (c.want == "damaged") {
					t.Errorf("want %s, got %v", c.want, err)
				}
			}
		})
	}
}

func TestDamagedMetadataIsNeverListed(t *testing.T) {
	t.Parallel()
	dir, _ := usedDir(t)
	listed := func() (all [][]any) {
		taken, err := snapshotFiles{dir: dir}.List()
		noError(t, err)
		for _, m := range taken {
			all = append(all, []any{m.ID, m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, m.Size})
		}
		return all
	}
	want := listed()
	for _, name := range []string{"meta.json", metaChecksumFile} {
		testkit.EachDamage(t, filepath.Join(dir, "snapshots", want[0][0].(string), name), func(damage string) {
			if got := listed(); !reflect.DeepEqual(got, want) && !reflect.DeepEqual(got, want[1:]) {
				t.Errorf("%s: %v", damage, got)
			}
		})
	}
}
