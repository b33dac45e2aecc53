package archives

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
)

// identity decrypts the sample backups, and protects nothing else. The backup of 0.2.0 is not encrypted.
const identity = "AGE-SECRET-KEY-14U4AHCD2NDHVRC4DU8TFFAQLCUDGX8GZDR5CJ9TZZY7C5C4D6XLSA6MXMT"

// testBackup restores two moments of a continuous backup, and starts a node on each snapshot.
func testBackup(t *testing.T, a archive) {
	source, identityFile := "file://"+filepath.Join(a.dir, "backup"), a.file(t, "identity", identity)
	node := harness.Local(6379)
	for _, moment := range []string{"last-flush", "latest"} {
		dir := t.TempDir()
		harness.MustRun(t, harness.Program(), "backup", "restore", source, "--to", moment, "--identity", identityFile,
			"--output", filepath.Join(dir, "dump.rdb"))
		process := harness.Spawn(t, exec.Command(harness.Program(), "node", "--bind", "127.0.0.1", "--dir", dir, "--save", ""))
		harness.AwaitDo(t, 20*time.Second, node, "GET", "s")
		want := recorded(t, a.name+"-"+moment, func() contents {
			all, err := readContents(t.Context(), node, client.Options{})
			harness.Must(t, err)
			return all
		})
		if err := want.compare(t.Context(), node, client.Options{}); err != nil {
			t.Errorf("at %s:\n%v", moment, err)
		}
		process.Shutdown()
	}
}
