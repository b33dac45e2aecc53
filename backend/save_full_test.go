package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A save that a full disk has refused is repeated without a save point, which clears the node's disk fault.
func TestSaveIsRepeatedAfterAFullDisk(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p := begin(t, dir, "--save", "")
	if err := os.Symlink("/dev/full", filepath.Join(dir, fmt.Sprintf("temp-%d.rdb", os.Getpid()))); err != nil { // the failed save removes it
		t.Fatal(err)
	}
	p.must("BGSAVE")
	testkit.Eventually(t, "a later save succeeds", func() bool {
		info := p.must("INFO persistence").Text
		return field(info, "rdb_saves") == "1" && field(info, "rdb_last_bgsave_status") == "ok"
	})
	if saves := p.info("total_forks"); saves != "2" {
		t.Errorf("%s saves were started, want the refused one and one more", saves)
	}
}
