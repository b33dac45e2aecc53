package up

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPasswordsOfTheEnvironmentStayOffTheDisk(t *testing.T) {
	for _, name := range []string{"HOLDFAST_PASSWORD", "HOLDFAST_REQUIREPASS"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, "planted")
			o, errParse := Parse([]string{"--dir", t.TempDir()})
			plan, errPlan := Plan(o)
			if err := cmp.Or(errParse, errPlan, writeFlags(o.Dir, plan)); err != nil {
				t.Fatal(err)
			}
			if text, err := os.ReadFile(filepath.Join(o.Dir, flagsFile)); err != nil || strings.Contains(string(text), "planted") {
				t.Errorf("%s, %v", text, err)
			}
		})
	}
}
