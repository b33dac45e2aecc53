package up

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

func TestDamagedFiles(t *testing.T) {
	o, errParse := Parse([]string{"--dir", t.TempDir()})
	plan, errPlan := Plan(o)
	if err := cmp.Or(errParse, errPlan, o.checkLayout(), writeFlags(o.Dir, plan[len(plan)-1:]), writeState(o.Dir, &State{Nodes: []Process{{Addr: "a:1"}}})); err != nil {
		t.Fatal(err)
	}
	layout := filepath.Join(o.Dir, layoutFile)
	testkit.EachDamage(t, layout, func(damage string) {
		if err := o.checkLayout(); err != nil && !strings.Contains(err.Error(), "delete "+layout) {
			t.Errorf("%s: %v", damage, err)
		}
	})
	if err := cmp.Or(os.Remove(layout), o.checkLayout()); err != nil {
		t.Error(err)
	}
	for _, name := range []string{StateFile, flagsFile} { // only tools read these; a start replaces them
		testkit.EachDamage(t, filepath.Join(o.Dir, name), func(damage string) {
			_, _ = Configs[conf.ProxyConfig](o.Dir, conf.Proxy)
			if _, err := ReadState(o.Dir); err != nil && !strings.Contains(err.Error(), StateFile) {
				t.Errorf("%s: %v", damage, err)
			}
		})
	}
}
