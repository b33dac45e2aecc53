package serve

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"holdfast/cmd/internal/reload"
)

// The note travels through the reload socket, as it does to `holdfast reload`.
func TestReloadSaysThatAnotherStoreNeedsARestart(t *testing.T) {
	const store = "backup-url = 's3://one'\n"
	log := slog.New(slog.DiscardHandler)
	for _, c := range []struct{ before, after, want string }{
		{"", store, "backup-url"},
		{store, "", "backup-url"},
		{store, "[node]\nbackup-url = 's3://two'", "backup-url"},
		{store, store + "backup-credentials = 'instance'", "backup-credentials"},
		{store, store + "backup-retention = '1h'", ""},
	} {
		started, _, err := checked(t, t.TempDir(), c.before, "--peers 127.0.0.1")
		must(t, err)
		applied, _, err := checked(t, t.TempDir(), c.after, "--peers 127.0.0.1")
		must(t, err)
		m := &machine{plan: started, applied: applied, log: log}
		requests, stop := reload.Listen(log)
		go func() {
			for answer := range requests {
				answer(m.logReload(nil))
			}
		}()
		_, err = reload.Ask(t.Context(), os.Getpid())
		stop()
		if note, _ := errors.AsType[reload.Note](err); c.want == "" && err != nil || !strings.Contains(string(note), c.want) {
			t.Errorf("from %q to %q: got %v, want a note about %q", c.before, c.after, err, c.want)
		}
	}
}
