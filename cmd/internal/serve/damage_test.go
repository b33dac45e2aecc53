package serve

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

func TestDamageOfAGeneratedFileIsFoundOrHarmless(t *testing.T) {
	p := member(t, "--peers ::1,b --availability-zone a", "::1", "b")
	for _, file := range generatedFiles(p.dir) {
		read := func() (content []any) {
			if filepath.Base(file) == recordFile {
				r, err := readRecord(p.dir)
				return []any{r, err}
			}
			entries, err := conf.ReadEntries(file)
			for _, e := range entries {
				content = append(content, e.Key, e.Value)
			}
			return append(content, err)
		}
		want := read()
		testkit.EachDamage(t, file, func(damage string) {
			if !errors.Is(verify(file), conf.ErrDamaged) && !reflect.DeepEqual(read(), want) {
				t.Errorf("%s: it would use %v", damage, read())
			}
		})
	}
}

func TestDamagedGeneratedFileIsSetAsideOrRefused(t *testing.T) {
	m := &machine{log: slog.New(slog.DiscardHandler)}
	for name, c := range map[string]struct {
		machines []string
		content  string
		repairs  [4]int // of each generated file
	}{
		"a group":     {[]string{"::1", "b"}, "a = '", [4]int{3, 3, 3, 3}},
		"saved users": {[]string{"::1", "b"}, "user = ['", [4]int{3, 3, 0, 3}},
		"one machine": {[]string{"::1"}, "", [4]int{}},
	} {
		p := member(t, "--peers "+list(c.machines), c.machines...)
		for i, file := range generatedFiles(p.dir) {
			for round := range c.repairs[i] + 1 {
				must(t, os.WriteFile(file, []byte(c.content), 0))
				if warnings, err := Check(t.Context(), []string{"--dir", p.dir, "--peers", "::1"}, true); err != nil || !strings.Contains(list(warnings), file) {
					t.Errorf("%s: systemd would repeat a check that fails: %v, %v", name, warnings, err)
				}
				kept := file
				if err := m.setDamagedAside(t.Context(), p.dir); round < c.repairs[i] {
					must(t, err)
					all := conf.DamagedFiles(componentDir(p.dir, conf.Sentinel))
					kept = filepath.Join(all[len(all)-1].Folder, filepath.Base(file))
				} else if !errors.Is(err, conf.ErrDamaged) || !strings.Contains(err.Error(), file) {
					t.Fatalf("%s, %s: %v", name, file, err)
				}
				if got, err := os.ReadFile(kept); err != nil || string(got) != c.content {
					t.Fatalf("%s: %s has %q, %v", name, kept, got, err)
				}
				os.Remove(file)
				must(t, p.write(p.lostMembership(c.machines)))
			}
		}
	}
}

func TestDamagedOriginCountsAsMissing(t *testing.T) {
	p := member(t, "--peers ::1", "::1")
	must(t, origin{ClaimedBy: "b"}.write(p.dir))
	want := readOrigin(p.dir)
	testkit.EachDamage(t, originFile(p.dir), func(damage string) {
		if got := readOrigin(p.dir); got != want && got != (origin{}) || isHeld(p.dir) {
			t.Errorf("%s: %+v", damage, got)
		}
	})
}

// Only the existence of these files counts.
func TestContentOfMarkersAndLocksIsIgnored(t *testing.T) {
	for _, content := range []string{"", "\x00\x00\x00", "\xff{"} {
		p := member(t, "--peers ::1", "::1")
		for _, name := range []string{"up.lock", "components.lock", waitingFile, "serve.confirmed", "sentinel/removed"} {
			must(t, os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600))
		}
		must(t, Waiting(p.dir))
		outer, errOuter := supervise.LockDir(t.Context(), p.dir)
		inner, _, errInner := supervise.LockComponents(t.Context(), p.dir, io.Discard)
		must(t, errors.Join(errOuter, errInner, outer.Close(), inner.Close()))
		if _, err := restart(p); err != nil || exists(confirmFile(p.dir)) {
			t.Errorf("%q: the confirmation was not taken: %v", content, err)
		}
		if _, _, err := (&machine{plan: p}).configure(t.Context()); !errors.Is(err, ErrRemoved) {
			t.Errorf("%q: a removed machine: %v", content, err)
		}
	}
}
