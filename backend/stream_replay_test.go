package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// The stream commands that only Redis 8 has are applied from its append-only file, but unknown to clients.
func TestReplaysStreamCommandsOfRedis8(t *testing.T) {
	t.Parallel()
	var file []byte
	for _, line := range []string{
		"XADD s IDMP p i 1-0 f v", "XADD s 2-0 f v", "XADD s 3-0 f v", "XADD s 4-0 f v",
		"XCFGSET s IDMP-DURATION 5", "XIDMPRECORD s p j 2-0",
		"XGROUP CREATE s g 0", "XCLAIM s g c 0 1-0 2-0 4-0 FORCE RETRYCOUNT 5",
		"XNACK s g SILENT IDS 2 1-0 3-0", "XNACK s g FATAL RETRYCOUNT 9 IDS 1 2-0", "XNACK s g FAIL IDS 2 3-0 7-0 FORCE",
	} {
		file = resp.AppendCommand(file, strings.Fields(line)...)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "appendonly.aof"), file, 0o600); err != nil {
		t.Fatal(err)
	}
	p := begin(t, dir, "--appendonly", "yes")
	testkit.Eventually(t, "the file is loaded", func() bool { return infoInt(t, p, "loading") == 0 })
	got := ""
	for _, e := range p.must("XPENDING s g - + 10").Elems {
		got += fmt.Sprintf("%s %q %d; ", e.Elems[0].Text, e.Elems[1].Text, e.Elems[3].Int)
	}
	if want := `1-0 "" 4; 2-0 "" 9; 3-0 "" 0; 4-0 "c" 5; `; got != want {
		t.Errorf("pending: %s\nwant     %s", got, want)
	}
	if _, err := ask(t, p.data, "XNACK", "s", "g", "FAIL", "IDS", "1", "4-0"); err == nil {
		t.Error("a client may use XNACK")
	}
}
