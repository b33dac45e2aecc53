package main

import (
	"strings"
	"testing"
)

func TestLastFlushOfASelection(t *testing.T) {
	const (
		accident = "FLUSHDB; SET order:between 1; "
		cache    = "SELECT 1; SET page 1; FLUSHDB; SELECT 0; "
		db       = "--db 0"
		pattern  = "--pattern order:*"
		both     = db + " " + pattern
		undone   = `Restored 1 key.*done$`
		listed   = `error: last-flush is ambiguous.*FLUSHDB in database \d at \S+ --to \d+-\w+@\d+\n.*Nothing was changed`
	)
	always := map[string]string{db: undone, pattern: undone, both: undone}
	for name, c := range map[string]struct {
		commands string
		want     map[string]string // by selection
	}{
		"another database later":   {accident + cache, always},
		"another database earlier": {cache + accident, always},
		"FLUSHALL":                 {"SELECT 2; FLUSHALL; SELECT 0; SET order:between 1; " + cache, always},
		"one transaction":          {"MULTI; " + accident + cache + "EXEC; " + cache, always},
		"one script":               {"EVAL redis.call('flushdb')redis.call('select',1)redis.call('flushdb') 0; " + cache, always},
		"others are swapped":       {accident + "SWAPDB 1 2; SWAPDB 0 0; " + cache, always},
		"swapped earlier":          {"SWAPDB 0 1; SWAPDB 1 0; " + accident, always},
		"swapped later":            {accident + "SWAPDB 1 0; ", map[string]string{db: listed, both: "error: .*Choose the position", pattern: undone}},
		"many later flushes":       {accident + strings.Repeat(cache, 8), map[string]string{db: undone, both: undone, pattern: listed}},
		"two databases match":      {accident + "SELECT 1; SET order:x 1; " + cache, map[string]string{db: undone, both: undone, pattern: listed}},
		"a flush of other keys":    {"FLUSHDB; SET page 1; FLUSHALL; ", map[string]string{pattern: undone, both: undone}},
		"never flushed":            {"DEL order:lost; SET order:x 1; " + cache, map[string]string{db: "error: .*no FLUSHALL.*Nothing was changed", pattern: "error: .*--db, or an earlier time.*FLUSHDB in database 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := t.TempDir()
			n := startBackedUpNode(t, store)
			n.write("SET order:lost 1") // the next segment does not name its database
			n.write(strings.Split(c.commands+"PING", "; ")...)
			for _, source := range []string{store, n.dir} {
				for selection, want := range c.want {
					n.do("DEL order:lost")
					n.do("SET order:newest 1")
					wantBackup(t, "restore "+source+" --to last-flush --replace -p "+n.port+" "+selection, want)
					if back, kept := n.do("EXISTS order:lost") == "1", n.do("EXISTS order:newest") == "1"; back != (want == undone) || kept == back {
						t.Errorf("%s from %s: the lost key is back: %v; the newest key is kept: %v", selection, source, back, kept)
					}
				}
			}
		})
	}
}
