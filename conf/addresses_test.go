package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// valueIn returns the value that a file and flags give to a directive, and the warnings.
func valueIn(t *testing.T, part Part, d *Directive, file, text string, flags ...string) (string, []Warning) {
	t.Helper()
	r := reader{part: part}
	if isMonitorKey(d) {
		r.flags([]string{"--monitor.m.master", "m:1"})
	}
	r.text(file, text)
	r.flags(flags)
	s := gather(part, r.settings)
	if err := append(r.problems, s.problems...).err(); err != nil {
		t.Fatalf("%s %q %q: %v", part, text, flags, err)
	}
	monitor := map[bool]string{true: "m"}[isMonitorKey(d)]
	value, err := d.Parse(combine(d, s.find(d, monitor).texts), nil)
	if err != nil {
		t.Fatalf("%s %q %q: %v", part, text, flags, err)
	}
	return d.Format(value), s.warnings
}

func TestEveryListOfAddressesTakesEveryForm(t *testing.T) {
	for _, part := range parts {
		for _, d := range Directives(part) {
			if !d.Type.ListsAddresses() {
				continue
			}
			a, b, c := "10.1.1.1:1", "[::1]:2", "c.example:3"
			if d.Type == Members {
				a, b, c = "a="+a, "b="+b, "c="+c
			}
			flag, line, key := "--"+d.Name, d.Name, d.Name
			if isMonitorKey(d) {
				flag, line, key = "--monitor.m."+shortKey(d.Name), "sentinel "+shortKey(d.Name)+" m", "[[monitor]]\nname = 'm'\n"+shortKey(d.Name)
			}
			fill := strings.NewReplacer("A", a, "B", b, "C", c, "FLAG", flag, "LINE", line, "KEY", key).Replace
			check := func(want, file, text, flags string) {
				t.Helper()
				got, warnings := valueIn(t, part, d, file, fill(text), strings.FieldsFunc(fill(flags), func(c rune) bool { return c == '|' })...)
				if got != fill(want) || (len(warnings) > 0) != (want == "C") {
					t.Errorf("%s %s from %q and %q: %q, with the warnings %v", part, d.Name, text, flags, got, warnings)
				}
			}
			for _, list := range []string{"A,B,C", "A B C", "A, B ,C", "A,B,C,", " A,,B\tC "} {
				check("A B C", "x.conf", "LINE "+list, "")
				check("A B C", "x.toml", "KEY = '"+list+"'", "")
				check("A B C", "x.toml", "KEY = ['"+list+"']", "")
				check("A B C", "x.toml", "KEY = 'B'", "FLAG|"+list)
				check("A B C", "", "", "FLAG="+list)
			}
			check("A B C", "x.toml", "KEY = ['A', 'B,C']", "")
			check("A B C", "", "", "FLAG|A,|B|C")
			repeated := map[bool]string{false: "A B C", true: "C"}[d.Name == "bind"]
			check(repeated, "", "", "FLAG|A|B|FLAG=C")
			check(repeated, "x.conf", "LINE A,B\nLINE C", "")
			if d.Extends() {
				check("A B C", "", "", "FLAG|A,B|FLAG|B,C")
			}
			if !d.Has(Repeated) {
				check("A B", "x.conf", "LINE C", "FLAG|A,B")
			}
		}
	}
}

func TestHalfUsedInputGetsAWarning(t *testing.T) {
	for flags, want := range map[string]string{
		"--master a:1 --master b:1":                                  "master is given more than once",
		"--master a:1 --master a:1":                                  "",
		"--master a:1 --auth-pass one --auth-pass secret":            "auth-pass is given more than once",
		"--master a:1 --group g":                                     "group is ignored",
		"--cluster a:1 --sentinel-kind redis":                        "sentinel-kind is ignored",
		"--cluster a:1 --cluster-rehearsal count":                    "cluster-rehearsal is ignored",
		"--master a:1 --cluster-split yes":                           "cluster-split is ignored",
		"--master a:1 --cluster-split yes --cluster-rehearsal count": "",
		"--master a:1 --read-policy nearest":                         "read-policy is ignored",
		"--master a:1 --consistency session --read-policy nearest":   "",
		"--master a:1 --consistency strong --read-policy master":     "",
		"--sentinels a:1 --group g --sentinel-pass secret":           "",
	} {
		s, err := New[ProxyConfig](strings.Fields(flags)...)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(s.Warnings()); !strings.Contains(got, want) || (got == "[]") != (want == "") || strings.Contains(got, "secret") {
			t.Errorf("%s: %s, want %q", flags, got, want)
		}
	}
}

func TestCommentsAmongPasswords(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	for text, want := range map[string][2]bool{ // a warning, and a refusal
		"secret\n": {}, "#secret\n\n": {}, "secret\nsec#ret\n": {}, "//secret\nsecret": {},
		"# secret\nsecret\n": {true, true}, "secret\r\n \t#secret\r\n": {true, true}, "\ufeff#\nsecret": {true, true},
		"secret # secret\n": {true, false}, "; secret\nsecret\n": {true, false},
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("HOLDFAST_PASSWORD", text)
		for _, flags := range [][]string{nil, {"--password-file", file}} {
			s, err := New[NodeConfig](flags...)
			if err != nil {
				t.Fatal(err)
			}
			_, refusal := s.Config().Comments()
			if got := [2]bool{len(s.Warnings()) > 0, refusal != nil}; got != want || strings.Contains(fmt.Sprint(s.Warnings(), refusal), "secret") {
				t.Errorf("%q %v: %v, %v", text, flags, s.Warnings(), refusal)
			}
		}
	}
}

func TestUnappliedChangesAreReportedUntilTheyAreUndone(t *testing.T) {
	file := filepath.Join(t.TempDir(), "node.toml")
	var s *Settings[NodeConfig]
	for _, step := range []struct{ text, want string }{
		{"", ""}, {"databases = 3\nmaxmemory = 5", "databases"}, {"databases = 3\nmaxmemory = 5", "databases"}, {"databases = 4", "databases"}, {"", ""},
	} {
		err := os.WriteFile(file, []byte(step.text), 0o600)
		if s == nil && err == nil {
			s, err = Load[NodeConfig](file, nil)
		}
		if err == nil {
			err = s.Reread(func(_ *NodeConfig, changes []Pair, _ []string) error { return s.Put(changes...) })
		}
		if err != nil {
			t.Fatal(err)
		}
		if names, _ := s.Unapplied(); !slices.Equal(names, strings.Fields(step.want)) {
			t.Errorf("after %q: %v", step.text, names)
		}
	}
}

func TestAnEditThatAFlagOverridesIsReported(t *testing.T) {
	t.Chdir(t.TempDir())
	file := write(t, "node.toml", "hz = 30")
	s, err := Load[NodeConfig](file, []string{"--hz", "20", "--maxmemory", "1kb"})
	for _, step := range []struct{ text, want string }{
		{"hz = 30", "hz is ignored"}, {"hz = 20", ""}, {"hz = 40", "hz is ignored"}, {"hz = 40", "hz is ignored"}, {"maxmemory = 1024", ""}, {"maxmemory = 5", "maxmemory is ignored"},
	} {
		if err = errors.Join(err, os.WriteFile(file, []byte(step.text), 0o600)); err == nil {
			err = s.Reread(func(*NodeConfig, []Pair, []string) error { return nil })
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, notes := s.Unapplied(); !strings.Contains(fmt.Sprint(notes), step.want) || (notes == nil) != (step.want == "") {
			t.Errorf("after %q: %q", step.text, notes)
		}
	}
}
