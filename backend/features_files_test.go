package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

// A replica of an earlier release logs a command of its master even if it could not apply it.
func TestOwnLogWithSkippedCommandsLoads(t *testing.T) {
	t.Parallel()
	file := []byte("#HF:" + strings.Repeat("a", 40) + ":0:0\r\n")
	file = resp.AppendCommand(file, "SET", "skipped", "v", "LATER")
	file = resp.AppendCommand(file, "RESTORE", "skipped", "0", "\x00\x01v\x63\x00checksum")
	file = resp.AppendCommand(file, "SET", "k", "v")
	p := begin(t, dirWithFile(t, "appendonly.aof", string(file)), "--appendonly", "yes").loaded()
	if got := p.must("GET k").Text; got != "v" {
		t.Errorf("GET k: %q", got)
	}
}

func TestLibraryInFileSetsFeatureLevel(t *testing.T) {
	t.Parallel()
	for table, level := range map[string]string{"redis": "0", "server": "1"} {
		file := resp.AppendCommand(nil, "FUNCTION", "LOAD", "#!lua name=a\n"+table+".register_function('f', function() end)")
		p := begin(t, dirWithFile(t, "appendonly.aof", string(file)), "--appendonly", "yes").loaded()
		if got := p.must("INFO replication").Text; !strings.Contains(got, "holdfast_feature_level:"+level) {
			t.Errorf("%s: want level %s in %s", table, level, got)
		}
	}
}
