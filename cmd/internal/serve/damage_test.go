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

func TestDamageOfAGeneratedFileIsRestorableOrHarmless(t *testing.T) {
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
			if restorable, err := conf.VerifyGenerated(file); !restorable && (err != nil || !reflect.DeepEqual(read(), want)) {
				t.Errorf("%s: it would use %v", damage, read())
			}
		})
	}
}

func TestGeneratedFileIsRestoredOnlyFromItsOwnCopy(t *testing.T) {
	m := &machine{log: slog.New(slog.DiscardHandler)}
	read := func(file string) string { text, _ := conf.ReadText(file); return text }
	cut := func(file string) { must(t, os.Truncate(file, 200)) }
	edit := func(file string, write func(string, []byte, os.FileMode) error) {
		content, err := os.ReadFile(file)
		must(t, errors.Join(err, write(file, []byte(strings.ReplaceAll(string(content), "::1", "::2")), 0o600)))
		if _, err := conf.VerifyGenerated(file); err != nil || !strings.Contains(read(file), "::2") {
			t.Fatalf("the edit of %s counts as damage: %v", file, err)
		}
	}
	for name, c := range map[string]struct {
		before  func(file string)
		repairs int
	}{
		"as written":          {func(string) {}, 3},
		"an edit and a start": {func(f string) { edit(f, os.WriteFile); must(t, conf.ProtectGenerated(f)) }, 3},
		"0.4.0 and a start":   {func(f string) { edit(f, conf.WriteAtomic); must(t, conf.ProtectGenerated(f)) }, 3},
		"0.4.0":               {func(f string) { must(t, conf.WriteAtomic(f, []byte(read(f)), 0o600)) }, 0},
		"a damaged copy":      {func(f string) { cut(f + ".copy") }, 0},
	} {
		p := member(t, "--peers ::1", "::1", "b")
		must(t, conf.Rewrite(File(p.dir, conf.Sentinel), conf.Sentinel, conf.Change{Key: "user", Text: "ops on nopass +ping"}))
		for _, file := range generatedFiles(p.dir) {
			if name == "0.4.0 and a start" && filepath.Base(file) == recordFile { // it drops the field
				machineDir{t, p.dir}.edit(recordFile, "checksum", "dropped")
			}
			c.before(file)
			want := read(file)
			for range c.repairs {
				cut(file)
				must(t, m.restoreDamaged(t.Context(), p.dir))
				all := conf.DamagedFiles(componentDir(p.dir, conf.Sentinel))
				if kept, _ := os.ReadFile(filepath.Join(all[len(all)-1].Folder, filepath.Base(file))); len(kept) != 200 || read(file) != want {
					t.Fatalf("%s: %s has %q, and %q was kept", name, file, read(file), kept)
				}
			}
			must(t, os.Truncate(file, 0))
			if err := m.restoreDamaged(t.Context(), p.dir); !errors.Is(err, conf.ErrDamaged) || !strings.Contains(err.Error(), file) {
				t.Fatalf("%s, %s: %v", name, file, err)
			}
			must(t, errors.Join(os.Remove(file), m.restoreDamaged(t.Context(), p.dir)))
			if exists(file) || hasSettings(file) {
				t.Errorf("%s: the missing %s is back", name, file)
			}
		}
	}
}

func TestCheckForeseesTheRestore(t *testing.T) {
	p := member(t, "--peers ::1", "::1")
	check := func(starting bool, flags ...string) ([]string, error) {
		return Check(t.Context(), append([]string{"--dir", p.dir, "--address", "::1", "--peers", "::1"}, flags...), starting)
	}
	for _, file := range generatedFiles(p.dir) {
		must(t, os.Truncate(file, 0))
		if warnings, err := check(false); err != nil || !strings.Contains(list(warnings), file) {
			t.Errorf("%s: %v, %v", file, warnings, err)
		}
	}
	if _, err := check(false, "--group", "other"); err == nil {
		t.Error("the damage hides a wrong setting")
	}
	must(t, os.Remove(File(p.dir, conf.Node)+".copy"))
	if _, err := check(false); !errors.Is(err, conf.ErrDamaged) {
		t.Errorf("without a copy: %v", err)
	}
	if warnings, err := check(true); err != nil || len(warnings) == 0 {
		t.Errorf("systemd would repeat a check that fails: %v, %v", warnings, err)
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
