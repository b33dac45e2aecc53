package sim

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// scriptedDay has seven events. It fails the check of replies with 2 and 6, and another check with only 6.
const scriptedDay = `#!/bin/sh
events=${4:-1,2,3,4,5,6,7}
IFS=,
for e in $events; do echo "00:01 event $e: crash"; done
echo "summary: 1 seconds, 0 changes of master, 0 requests, 0 leases, 0 recalls, trace 0"
case $events in
*2*6*) echo "violation: replies: lost" ;;
*6*) echo "violation: whole: never" ;;
esac
`

func TestShrinkKeepsWhatTheViolationNeeds(t *testing.T) {
	p := program{path: filepath.Join(t.TempDir(), "day")}
	must(t, os.WriteFile(p.path, []byte(scriptedDay), 0o700))
	report := p.shrink(p.try(trial{seed: 9})).report()
	if !strings.Contains(report, "-seeds 9 -only 2,6") || strings.Count(report, ": crash") != 2 {
		t.Error(report)
	}
}
