package main

import (
	"context"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/view"
)

var damageMetric = regexp.MustCompile(`(?m)^holdfast_\w+_damaged_file_timestamp_seconds\{.*file="([^"]+)".*\} (\S+)$`)

// reportedSince returns the names of the files that a machine's metrics call damaged since a time.
func (t *trial) reportedSince(m *deploy.Machine, since time.Time) (names []string) {
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	reply, err := web.Get("http://" + m.Addr.String() + ":9120/metrics")
	must(err)
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		fail("reports: the metrics of %s: %s, %v", m.Name, reply.Status, err)
	}
	for _, match := range damageMetric.FindAllStringSubmatch(string(text), -1) {
		if at, _ := strconv.ParseFloat(match[2], 64); int64(at) >= since.Unix() {
			names = append(names, path.Base(match[1]))
		}
	}
	return names
}

// status returns what `holdfast status` prints.
func (t *trial) status() string {
	v, err := t.group.Status()
	if err != nil {
		return err.Error()
	}
	return v.Text
}

// history returns what `holdfast status --history` prints.
func (t *trial) history() string {
	g := t.group
	o := status.Options{Group: deploy.GroupName, Sentinels: g.Sentinels(), Access: func(view.Access, ...string) (view.Access, error) { return g.Access(), nil }}
	var out strings.Builder
	must(g.Operate(time.Minute, func(ctx context.Context) error { return status.History(ctx, o, &out) }))
	return out.String()
}

// name returns what reports must call the damaged file.
func (t *trial) name() string {
	if strings.Contains(t.file, "/snapshots/") {
		return "snapshots"
	}
	return path.Base(t.file)
}

// checkReports checks that only the victim reports damage, and that one kind of report implies all others.
func (t *trial) checkReports() {
	for _, m := range t.group.Machines() {
		if m != t.victim && len(t.reportedSince(m, t.struck)) > 0 {
			fail("reports: the healthy %s reports damage", m.Name)
		}
	}
	if t.remedied {
		return // see checkWaiting
	}
	kept := slices.DeleteFunc(t.victim.Files(deploy.Dir), func(file string) bool { return !strings.Contains(file, "/unused-damaged-") })
	if len(kept) == 0 && len(t.reportedSince(t.victim, t.struck)) == 0 {
		if t.is(checked) && !t.mayBeRollback() && !t.looksTorn() {
			fail("reports: the damage was not found")
		}
		return
	}
	t.checkNamed()
	if t.is(data|raftLog) && len(t.content) > 0 && !t.looksTorn() && !slices.ContainsFunc(kept, t.isDamagedFile) {
		fail("reports: the damaged file is not among %s", kept)
	}
}

// checkNamed checks that the metrics, the status and the history name the machine and the file.
func (t *trial) checkNamed() {
	if names := t.reportedSince(t.victim, t.struck); !slices.Contains(names, t.name()) {
		fail("reports: the metrics name %s instead of %s", names, t.name())
	}
	namesBoth := func(line string) bool {
		return strings.Contains(line, t.victim.Addr.String()) && strings.Contains(line, t.name()) && strings.Contains(line, "damaged")
	}
	for _, report := range []func() string{t.status, t.history} {
		if !within(10*time.Second, func() bool { return slices.ContainsFunc(strings.Split(report(), "\n"), namesBoth) }) {
			fail("reports: %s of %s is not named in:\n%s", t.name(), t.victim.Addr, report())
		}
	}
	logf("the damage is reported")
}
