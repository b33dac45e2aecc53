package sim

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"

	"holdfast/cmd/internal/sim/overlay"
)

var planted = flag.String("planted", "", "plant the fault with this `name` in testdata/planted; TestPlanted also takes a pattern, or all")

// plantedFault is a change to the product that the simulation must notice.
type plantedFault struct {
	Invariant int    // of docs/internals/safety.md that it breaks; 0 for another promise
	Check     string // that must fail, or one of a list with commas; if empty, any but a crash
	Match     string // skips the seeds in which it is unlikely to show, like the flag
	Seed      int    // that has found it before, and is tried first
	Edit      []overlay.Edit
}

func readPlanted(t *testing.T, name string) (f plantedFault) {
	if name == "" {
		return f
	}
	meta, err := toml.DecodeFile(filepath.Join("testdata/planted", name+".toml"), &f)
	if must(t, err); len(meta.Undecoded()) > 0 {
		t.Fatalf("%s has unknown keys: %v", name, meta.Undecoded())
	}
	return f
}

func forEachPlanted(t *testing.T, pattern string, test func(*testing.T, plantedFault)) {
	if pattern == "all" {
		pattern = "*"
	}
	files, _ := filepath.Glob(filepath.Join("testdata/planted", pattern+".toml"))
	if len(files) == 0 {
		t.Fatalf("no file in testdata/planted matches %q", pattern)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".toml")
		t.Run(name, func(t *testing.T) { test(t, readPlanted(t, name)) })
	}
}

func TestEditsFitTheProduct(t *testing.T) {
	forEachPlanted(t, "all", func(t *testing.T, f plantedFault) { must(t, overlay.Overlay{}.Apply(moduleRoot(t), f.Edit)) })
}

func TestEveryInvariantHasAPlantedFault(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(moduleRoot(t), "docs/internals/safety.md"))
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Invariants\n")
	section, _, _ = strings.Cut(section, "\n## ")
	count := len(regexp.MustCompile(`(?m)^\d+\. `).FindAllString(section, -1))
	broken := map[int]bool{}
	forEachPlanted(t, "all", func(t *testing.T, f plantedFault) {
		if broken[f.Invariant] = true; f.Invariant > count {
			t.Errorf("safety.md has no invariant %d", f.Invariant)
		}
	})
	for i := 1; i <= count; i++ {
		if !broken[i] {
			t.Errorf("no file in testdata/planted has invariant = %d", i)
		}
	}
}

// TestPlanted looks for a seed that fails with each fault, and passes without it.
func TestPlanted(t *testing.T) {
	if *planted == "" {
		t.Skip("each fault needs a build: run it with -planted all")
	}
	sound := build(t, "day")
	forEachPlanted(t, *planted, func(t *testing.T, f plantedFault) {
		faulty := build(t, "day", f.Edit...)
		all := trials(t, "1-5000", f.Match)
		finds := func(o outcome) bool {
			found := f.explains(o) && sound.try(trial{seed: o.seed}).violation == ""
			if found {
				t.Logf("found by seed %d: %s", o.seed, o.headline())
			}
			return found
		}
		if f.Seed != 0 && *seeds == "" && finds(faulty.try(trial{seed: f.Seed})) {
			return
		}
		for o := range faulty.tryAll(all) {
			if finds(o) {
				return
			}
		}
		t.Errorf("none of %d seeds finds it", len(all))
	})
}

func (f plantedFault) explains(o outcome) bool {
	if f.Check != "" {
		return slices.Contains(strings.Split(f.Check, ","), o.check())
	}
	return o.violation != "" && o.check() != "crash"
}
