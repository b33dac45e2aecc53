package conf

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestNoExplanationHasASecret(t *testing.T) {
	for _, d := range Directives(All) {
		text := "s3://key:planted@bucket/x?token=planted"
		if d.Has(Secret) || d.Type == Renames {
			text = "app on >planted"
		}
		other := text + "2"
		for _, o := range []Origin{{Source: FromFile, Text: other}, {Source: FromFlag, Text: text, Shadowed: &other}, {Text: text, Pending: &other}} {
			for _, source := range []Source{FromCommand, fromSentinels} {
				if v := fmt.Sprint(o.explain(d, text, source, "m")); strings.Contains(v, "planted") {
					t.Error(v)
				}
			}
		}
	}
}

func TestSourcesAcrossAReloadAndARewrite(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOLDFAST_MASTERAUTH", "secret")
	file := write(t, "node.toml", "hz = 30\ndatabases = 32")
	s, err := Load[NodeConfig](file, []string{"--maxmemory", "1kb"})
	check := func(err error, want ...string) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, v := range s.Explain() {
			got = append(got, strings.TrimSpace(fmt.Sprintln(v.Name, v.Value, v.Source, strings.Repeat("!", min(1, len(v.Warning))))))
		}
		if slices.Sort(got); !slices.Equal(got, append(want, "masterauth (hidden) environment", "maxmemory 1024 flag")) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	reload := func() error {
		return s.Reread(func(_ *NodeConfig, changes []Pair, _ []string) error { return s.Put(changes...) })
	}
	check(err, "databases 32 file", "hz 30 file")
	s.NoteCommand(Pair{Name: "hz"})
	write(t, "node.toml", "hz = 30")
	check(errors.Join(s.Set(false, Pair{"hz", "40"}), reload()), "databases 32 file !", "hz 40 CONFIG SET !")
	check(errors.Join(s.Rewrite(false), reload()), "databases 32 file !", "hz 40 CONFIG SET")
	write(t, "node.toml", "databases = 32")
	check(reload(), "databases 32 file")

	s.NoteCommand(Pair{Name: "hz"})
	write(t, "node.toml", "databases = 32\nhz = 10")
	check(errors.Join(s.Set(false, Pair{"hz", "40"}), reload()), "databases 32 file")
}
