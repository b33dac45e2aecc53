package backend_test

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

var busySoon = []string{"--busy-reply-threshold", "20", "--busy-script-limit", "100ms"}

// awaitEndless waits until the node reports to its group a script that does not end.
func (p *process) awaitEndless(wrote string) {
	p.t.Helper()
	testkit.Eventually(p.t, "the node tells of the script", func() bool { return p.fact("g 1 1 1", "endless-script") != "" })
	if got := p.fact("g 1 1 1", "endless-script-wrote"); got != wrote {
		p.t.Errorf("endless-script-wrote is %s, want %s", got, wrote)
	}
}

// The sentinels kill a script that runs for too long, on a master and on a replica. They kill no
// other script.
func TestSentinelsEndScripts(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, busySoon...)
	all[0].must("SET a 1")
	for _, p := range all {
		p.group("NOTBUSY", "ENDSCRIPT g 1")
		if got := p.fact("g 1 1 1", "endless-script"); got != "" {
			t.Errorf("an idle node tells of the script %q", got)
		}
		script := p.answer("EVAL_RO", endless, "0")
		p.awaitEndless("0")
		p.group("STALE", "ENDSCRIPT g 0")
		p.group("", "ENDSCRIPT g 1")
		p.soon(killed, script)
		p.must("GET a")
	}
}
