package verdict

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"holdfast/backend/resp"
)

// backingUp returns the fields of a node that has backup-url, at the Unix time 1,000,000. The changes are pairs of a
// field without its prefix, and a value.
func backingUp(changes ...string) resp.Info {
	fields := map[string]string{"url": "s3://b/p", "state": "ok", "age_seconds": "3", "interval_seconds": "10", "last_snapshot_time": "996400"}
	for i := 0; i < len(changes); i += 2 {
		fields[changes[i]] = changes[i+1]
	}
	info := resp.Info{"server_time_usec": "1000000000000"}
	for name, value := range fields {
		info["holdfast_backup_"+name] = value
	}
	return info
}

func TestBackup(t *testing.T) {
	type nodes = map[int]resp.Info
	all := func(changes ...string) nodes {
		return nodes{0: backingUp(changes...), 1: backingUp(changes...), 2: backingUp(changes...)}
	}
	but := func(i int, info resp.Info) nodes {
		n := all()
		n[i] = info
		return n
	}
	for _, c := range []struct {
		name       string
		nodes      nodes
		change     func(*world)
		want, says string // the state and the kinds of the notices; a part of their texts
	}{
		{"current", all(), nil, "ok", "age 3s, last snapshot 1h0m0s ago, at s3://b/p"},
		{"the first snapshot", all("state", "starting", "last_snapshot_time", "0"), nil, "starting", "no snapshot yet"},
		{"a slow first snapshot", all("state", "starting", "age_seconds", "600"), nil, "behind backup-behind", "for 10m0s"},
		{"a slow store", all("age_seconds", "71"), nil, "behind backup-behind", "for 1m11s"},
		{"a long interval", all("age_seconds", "600", "interval_seconds", "600"), nil, "ok", "age 10m0s"},
		{"a snapshot from a clock that was ahead", all("last_snapshot_time", "2000000"), nil, "ok", "last snapshot 0s ago"},
		{"the store is gone", all("state", "failing", "age_seconds", "600", "error", "connection refused"), nil, "failing backup-failing", "keeps trying: connection refused"},
		{"the store refuses deletions", all("prune_error", "AccessDenied"), nil, "ok backup-not-pruned", "AccessDenied"},
		{"a gap that a former master found", but(2, backingUp("last_gap_time", "999940")), nil, "ok backup-gap", "m2:7002 found a gap in the backup 1m0s ago"},
		{"an old gap", all("last_gap_time", "900000"), nil, "ok", ""},
		{"a gap in a directory", all("url", "file:///b", "last_gap_time", "999940"), nil, "ok backup-gap", "must share the directory"},
		{"a master of an earlier release", but(0, nil), nil, "stopped backup-stopped", "a gap"},
		{"a replica without the setting", but(1, nil), nil, "at-risk backup-not-on-replica", "m1:7001"},
		{"such a replica that never leads", but(1, resp.Info{"slave_priority": "0"}), nil, "ok", ""},
		{"encrypted", all("recipients", "age1a"), nil, "ok", "encrypted"},
		{"no longer encrypted", but(0, backingUp("encrypted_group", "49c2")), nil, "ok backup-not-encrypted", "m0:7000 uploads in the clear"},
		{"only the master encrypts", nodes{0: backingUp("recipients", "age1a"), 1: backingUp()}, nil, "at-risk backup-recipients-differ backup-not-on-replica", "age1a"},
		{"only a replica encrypts", but(1, backingUp("recipients", "age1a")), nil, "at-risk backup-recipients-differ", "age1a"},
		{"another URL", but(1, backingUp("url", "s3://other")), nil, "at-risk backup-urls-differ", "s3://other"},
		{"a replica without keys", but(1, backingUp("check_error", "no keys")), nil, "at-risk backup-at-risk", "m1:7001 could not continue"},
		{"a replica of a master that has stored nothing", all("state", "starting", "check_error", "no objects"), nil, "starting", ""},
		{"a silent replica", all(), func(w *world) { w.lose(1) }, "ok", ""},
		{"a silent master", all(), func(w *world) { w.lose(0) }, "unknown", ""},
		{"no backup on several hosts", nil, nil, "none no-backup", "set backup-url"},
		{"no backup on one host, with files", nodes{0: {"config_file": "/node.toml"}}, (*world).onOneHost, "none no-backup", ""},
		{"no backup with holdfast up", nil, (*world).onOneHost, "none", ""},
		{"no backup with Redis servers", nodes{0: {"holdfast_version": ""}}, nil, "none", ""},
	} {
		w := machines(3)
		maps.Copy(w.nodeInfo, c.nodes)
		if c.change != nil {
			c.change(w)
		}
		f := w.facts()
		v := Judge(f)
		got, said := v.Backup.State, v.Backup.Reason
		for _, finding := range v.Findings {
			if strings.Contains(finding.Kind, "backup") {
				got, said = got+" "+finding.Kind, said+"\n"+finding.Text
			}
		}
		if got != c.want || !strings.Contains(said, c.says) {
			t.Errorf("%s: got %q, want %q and %q in:\n%s", c.name, got, c.want, c.says, said)
		}
		for _, n := range f.Nodes {
			maps.DeleteFunc(n.Info, func(name, _ string) bool { return strings.HasPrefix(name, "holdfast_backup_") })
		}
		if with, without := promises(v), promises(Judge(f)); with != without {
			t.Errorf("%s: the backup changes the verdicts from %s to %s", c.name, without, with)
		}
	}
}

// promises returns what exit statuses and rolling updates depend on.
func promises(v Verdicts) string {
	return fmt.Sprint(v.Serving, v.Quorum, v.Failover, v.Whole, v.Healthy, problemText(v.Findings))
}
