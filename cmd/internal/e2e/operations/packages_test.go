package operations

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// What the packages install, laid out by conf/packages/tree.sh, has all that the units and the
// packages' own files name.
func TestPackagesHoldWhatTheirUnitsNeed(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	root, tree := harness.Repository(t), t.TempDir()
	if out, stderr, status := harness.ExecuteProgram(t, time.Minute, filepath.Join(root, "conf/packages/tree.sh"), harness.Program(), tree); status != 0 {
		t.Fatalf("tree.sh: status %d: %s%s", status, out, stderr)
	}
	read := func(name string) string {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Error(err)
		}
		return string(b)
	}
	nfpm, makesUser := read(filepath.Join(root, "conf/packages/nfpm.yaml")), read(filepath.Join(root, "conf/packages/preinstall.sh"))
	for _, part := range []string{"node", "sentinel", "proxy"} {
		unit := read(filepath.Join(tree, "usr/lib/systemd/system/holdfast-"+part+".service"))
		for _, path := range regexp.MustCompile(`/(usr|etc)/[\w/.-]+\w`).FindAllString(unit, -1) {
			optional := strings.Contains(unit, "=-"+path+"\n") // systemd ignores its absence
			if _, err := os.Stat(filepath.Join(tree, path)); err != nil && !optional {
				t.Errorf("the unit of the %s names %s: %v", part, path, err)
			}
		}
		for _, m := range regexp.MustCompile(`(?m)^(User|StateDirectory|LogsDirectory)=(\w+)`).FindAllStringSubmatch(unit, -1) {
			folder := map[string]string{"StateDirectory": "/var/lib/", "LogsDirectory": "/var/log/"}[m[1]]
			if m[1] == "User" && !strings.Contains(makesUser, " "+m[2]+"\n") || !strings.Contains(nfpm, "dst: "+folder+m[2]+",") && folder != "" {
				t.Errorf("the unit of the %s has %s, which the packages do not make", part, m[0])
			}
		}
		if _, err := os.Stat(filepath.Join(tree, "usr/share/man/man1/holdfast-"+part+".1.gz")); err != nil {
			t.Error(err)
		}
	}
	for _, script := range regexp.MustCompile(`conf/packages/\w+\.sh`).FindAllString(nfpm, -1) {
		if out, err := exec.Command("sh", "-n", filepath.Join(root, script)).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", script, err, out)
		}
	}
	read(filepath.Join(tree, "usr/share/holdfast/prometheus/alerts.yml"))
	read(filepath.Join(tree, "usr/share/holdfast/keepalived/keepalived.conf"))
	if licenses := read(filepath.Join(tree, "usr/share/doc/holdfast/copyright")); !strings.Contains(licenses, "==== github.com/hashicorp/raft\n") {
		t.Error("the licenses of the modules are missing")
	}
	read(filepath.Join(tree, "usr/share/zsh/vendor-completions/_holdfast"))

	manual := filepath.Join(tree, "usr/share/doc/holdfast")
	read(filepath.Join(manual, "README.md")) // its links lead to all other pages
	for page := range strings.FieldsSeq(harness.MustRun(t, "find", manual, "-name", "*.md")) {
		for _, link := range regexp.MustCompile(`\]\(([\w./-]+)[#)]`).FindAllStringSubmatch(read(page), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), link[1])); err != nil {
				t.Errorf("the installed %s has a broken link: %v", filepath.Base(page), err)
			}
		}
	}
}
