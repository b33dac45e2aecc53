package tlsconfig

import (
	"os"
	"testing"

	"holdfast/conf"
)

func TestStateOfFiles(t *testing.T) {
	dir := t.TempDir()
	all := &conf.TLS{CACertDir: dir, KeyFile: dir + "/missing"}
	before := stateOf(all)
	if err := os.WriteFile(dir+"/ca.crt", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if stateOf(all) == before {
		t.Error("a new file in a directory goes unnoticed")
	}
	if before = stateOf(all); stateOf(all) != before {
		t.Error("nothing has changed, and the state has")
	}
	if all.CertFile = "other"; stateOf(all) == before {
		t.Error("another name of a file goes unnoticed")
	}
}
