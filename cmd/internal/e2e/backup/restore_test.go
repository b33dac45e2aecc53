package backup

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// moment is a value of --to, and what it stands for in the group's history.
type moment struct {
	target string
	want   prefixes
}

func (g *group) latest() moment { return moment{"latest", exactly(len(g.clients.history.writes))} }

func (g *group) lastFlush() moment {
	return moment{"last-flush", exactly(g.clients.history.beforeLastFlush())}
}

// The causes that a refusal may name. Each check accepts only the one that its event has given.
var (
	noRefusal       *regexp.Regexp
	namesRestorable = regexp.MustCompile(`these times can be restored: .*\d\d:\d\d:\d\d|no time can be restored`)
	namesCold       = regexp.MustCompile(`InvalidObjectState|cold storage`)
	namesRewrite    = regexp.MustCompile(`rewrit(e|ten)`)
	namesBranches   = regexp.MustCompile(`(?s)two writers.*--branch`)
	namesOldSource  = regexp.MustCompile(`an old copy.*--force`)
	namesForeign    = regexp.MustCompile(`another history.*--force`)
)

// tally counts the restores that have passed their check.
type tally struct{ toFile, intoGroup, refused int }

func (t tally) String() string {
	return fmt.Sprintf("%d exact restores, %d of them into the group; %d refusals that named their cause", t.toFile+t.intoGroup, t.intoGroup, t.refused)
}

// mustRestore requires that a target restores one of the prefixes from the store.
func (g *group) mustRestore(target string, want prefixes) {
	g.t.Helper()
	g.checkRestore(g.store.source, moment{target, want}, noRefusal)
}

// mustRefuse requires that a time in a gap is an error that names the restorable times.
func (g *group) mustRefuse(t time.Time, listed ranges) {
	g.t.Helper()
	_, err := g.store.restore(target(t))
	switch {
	case err == nil:
		g.t.Errorf("%s is in no range, but was restored", target(t))
	case !slices.ContainsFunc(listed, func(r timeRange) bool { return strings.Contains(err.Error(), r.To.UTC().Format(time.TimeOnly)) }):
		g.t.Errorf("the error for %s names no range: %v", target(t), err)
	default:
		g.tally.refused++
	}
}

// checkRestore restores a moment to a file. It requires the exact state, or a refusal that names the cause.
func (g *group) checkRestore(from source, m moment, cause *regexp.Regexp) {
	g.t.Helper()
	if s, err := from.restore(m.target); err != nil {
		g.checkRefusal(from, m, err, cause)
	} else if err := g.clients.history.check(s, m.want); err != nil {
		g.t.Errorf("restoring %s from %s: %v", m.target, from.url, err)
	} else {
		g.tally.toFile++
	}
}

// checkReplace is like checkRestore, but replaces the data of the running group. The clients must be stopped.
func (g *group) checkReplace(from source, m moment, cause *regexp.Regexp) {
	g.t.Helper()
	h, began := g.clients.history, time.Now()
	said, err := from.run("restore", "--to", m.target, "--replace", "--host", address(g.proxy))
	found := g.stateOf(g.master())
	if err != nil {
		if diff := found.difference(h.last); diff != "" {
			g.t.Fatalf("a restore that failed has changed the group: %v\n%s", err, diff)
		}
		g.checkRefusal(from, m, err, cause)
		return
	}
	if _, err := h.find(found, m.want); err != nil {
		g.t.Errorf("restoring %s from %s into the group: %v\n%s", m.target, from.url, err, said)
	} else {
		g.tally.intoGroup++
	}
	h.addRestore(began, found)
}

func (g *group) checkRefusal(from source, m moment, refusal error, cause *regexp.Regexp) {
	g.t.Helper()
	switch {
	case cause == noRefusal:
		g.t.Errorf("no event explains why %s from %s is refused: %v", m.target, from.url, refusal)
	case !cause.MatchString(refusal.Error()):
		g.t.Errorf("the refusal of %s from %s does not match %q: %v", m.target, from.url, cause, refusal)
	default:
		g.tally.refused++
	}
}
