package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// Backup describes a group's continuous backup. It has no part in the other verdicts, and its findings are only
// notices: a store that is down must not stop a rolling update. The status page depends on the JSON names.
type Backup struct {
	// State is one of:
	//
	//	none      no node that answers has backup-url
	//	starting  the master stores its first snapshot, or looks for the end of the backup
	//	ok        the store has accepted all but the latest writes
	//	at-risk   like ok, but a replica that may become the master has other settings, or does not see the backup
	//	behind    writes have waited for the store much longer than backup-interval
	//	failing   the master's last request to the store has failed
	//	stopped   other nodes have backup-url, and the master does not
	//	unknown   no master answers
	State  string `json:"state"`
	Reason string `json:"reason"`

	// The master reports these. They are zero if it has no backup-url.
	URL          string `json:"url,omitempty"`
	AgeSeconds   int64  `json:"ageSeconds"`             // of the oldest write that the store has not accepted
	LastSnapshot int64  `json:"lastSnapshot,omitempty"` // in Unix seconds
}

const (
	uploadGrace = time.Minute    // how much longer than backup-interval a write may wait before the backup is behind
	recentGap   = 24 * time.Hour // how long a gap is reported
)

// backup returns the state of the backup, and the notices about it.
func (g *group) backup() (Backup, []Finding) {
	b := g.backupState()
	replicas := g.backupReplicas(b)
	if b.State == "ok" && len(replicas) > 0 {
		b.State = "at-risk"
	}
	var notices []Finding
	for _, c := range slices.Concat(g.backupTrouble(b), g.backupGap(), replicas) {
		c.Subject = cmp.Or(c.Subject, g.master.Addr)
		notices = append(notices, Finding{"the nodes", c})
	}
	return b, notices
}

func (g *group) backupState() Backup {
	switch m := &g.master; {
	case m.backupURL() != "" && m.Info["role"] == "master":
		return m.backupProgress()
	case m.Info["role"] != "master":
		return Backup{State: "unknown", Reason: "no master answers"}
	case slices.ContainsFunc(g.replicas, func(n node) bool { return n.backupURL() != "" }):
		return Backup{State: "stopped", Reason: "a gap: the master " + m.Addr + " backs up nothing"}
	}
	return Backup{State: "none", Reason: "backup-url is not set"}
}

// backupProgress reads the report of a master that has backup-url.
func (n *node) backupProgress() Backup {
	b := Backup{State: "ok", URL: n.backupURL(), AgeSeconds: n.Info.Int("holdfast_backup_age_seconds"), LastSnapshot: n.Info.Int("holdfast_backup_last_snapshot_time")}
	switch state := n.Info["holdfast_backup_state"]; {
	case state == "failing":
		b.State = "failing"
	case seconds(b.AgeSeconds) > seconds(n.Info.Int("holdfast_backup_interval_seconds"))+uploadGrace:
		b.State = "behind"
	case state != "ok":
		b.State = "starting"
	}
	snapshot := "no snapshot yet"
	if b.LastSnapshot != 0 {
		snapshot = fmt.Sprintf("last snapshot %v ago", n.since(b.LastSnapshot))
	}
	if n.Info["holdfast_backup_recipients"] != "" {
		snapshot += ", encrypted"
	}
	b.Reason = fmt.Sprintf("age %v, %s, at %s", seconds(b.AgeSeconds), snapshot, b.URL)
	return b
}

// backupTrouble says what is wrong with the master's backup, and what to do.
func (g *group) backupTrouble(b Backup) (cs protocol.Conditions) {
	if state := g.master.Info["holdfast_backup_branch_state"]; state == "contested" || state == "copied" { // a dismissed master is failing
		cs.Noticef("backup-"+state, "%s", g.master.Info["holdfast_backup_branch_notice"])
	}
	if id := g.master.Info["holdfast_backup_encrypted_group"]; id != "" {
		cs.Noticef("backup-not-encrypted", "the master %s uploads in the clear, but the store has encrypted objects in the directory %s: set backup-recipients on every node, and restart them one at a time. "+
			"If you want no encryption, this notice ends when those objects expire, when you remove a former group's directory, or with another backup-url", g.master.Addr, id)
		cs.Began(g.master.outline().Started)
	}
	switch m, age := &g.master, seconds(b.AgeSeconds); {
	case b.State == "none" && !m.isPlain() && !g.isTrial():
		cs.Noticef("no-backup", "the group has no continuous backup, and replicas do not protect against a wrong FLUSHALL or DEL: set backup-url on every node, and restart them one at a time")
		cs.About(g.Group).Began(m.outline().Started)
	case b.State == "stopped":
		cs.Noticef("backup-stopped", "the master %s has no backup-url or runs an earlier release, so its writes are a gap in the backup: upgrade it and set backup-url, or move the master with holdfast switchover", m.Addr)
		cs.Began(configuredAt(g.nodes()...))
	case b.State == "behind":
		cs.Noticef("backup-behind", "the master %s has had data for %v that the store has not accepted: check the speed of the store, and of the network to it", m.Addr, age)
		cs.Began(m.ago(age))
	case b.State == "failing": // the store's errors end with their remedy
		cs.Noticef("backup-failing", "the master %s cannot back up, and keeps trying: %s", m.Addr, m.Info["holdfast_backup_error"])
		if age > 0 {
			cs.Began(m.ago(age))
		}
	case m.Info["holdfast_backup_prune_error"] != "":
		cs.Noticef("backup-not-pruned", "the master %s cannot delete old objects, so the backup keeps growing: %s", m.Addr, m.Info["holdfast_backup_prune_error"])
	}
	return cs
}

// backupGap reports the latest gap if it is recent. The node that noticed it may be a replica by now.
func (g *group) backupGap() (cs protocol.Conditions) {
	const field = "holdfast_backup_last_gap_time"
	n := slices.MaxFunc(g.nodes(), func(a, b node) int { return cmp.Compare(a.Info.Int(field), b.Info.Int(field)) })
	if at := n.Info.Int(field); at != 0 && n.since(at) < recentGap {
		advice := "holdfast backup list shows the times that can be restored"
		if !strings.HasPrefix(n.backupURL(), "s3:") && !g.onOneHost() {
			advice += "; all machines must share the directory, or each master leaves a piece on its own disk"
		}
		cs.Noticef("backup-gap", "the node %s found a gap in the backup %v ago: %s", n.Addr, n.since(at), advice)
		cs.About(n.Addr).Began(time.Unix(at, 0))
	}
	return cs
}

// backupReplicas names the replicas that would not continue the master's backup after a failover.
func (g *group) backupReplicas(b Backup) (cs protocol.Conditions) {
	for _, n := range g.replicas {
		switch url, want := n.backupURL(), g.master.backupURL(); {
		case want == "" || n.Err != nil || !n.mayLead():
		case url == "":
			cs.Noticef("backup-not-on-replica", "the replica %s has no backup-url or runs an earlier release, so the backup would stop if it became the master: upgrade it, set backup-url, and restart it", n.Addr)
			cs.About(n.Addr).Began(configuredAt(n, g.master))
		case url != want:
			cs.Noticef("backup-urls-differ", "the replica %s has the backup-url %s, and the master %s, so a failover would split the backup: give all nodes the same, and restart those that change", n.Addr, url, want)
			cs.About(n.Addr).Began(configuredAt(n, g.master))
		case n.Info["holdfast_backup_recipients"] != g.master.Info["holdfast_backup_recipients"]:
			cs.Noticef("backup-recipients-differ", "the replica %s has the backup-recipients %q, and the master %q, so a failover would change who can read the backup: give all nodes the same, and restart those that change", n.Addr, n.Info["holdfast_backup_recipients"], g.master.Info["holdfast_backup_recipients"])
			cs.About(n.Addr).Began(configuredAt(n, g.master))
		case b.State == "ok" && n.Info["holdfast_backup_check_error"] != "":
			cs.Noticef("backup-at-risk", "the replica %s could not continue the backup if it became the master: %s", n.Addr, n.Info["holdfast_backup_check_error"])
			cs.About(n.Addr)
		}
	}
	return cs
}

// isTrial reports whether the group looks like that of `holdfast up`: it has one host, and its nodes have only flags.
// The nodes of `holdfast serve`, of the systemd units and of the chart have a file.
func (g *group) isTrial() bool { return g.onOneHost() && g.master.Info["config_file"] == "" }

func (n *node) backupURL() string { return n.Info["holdfast_backup_url"] }

// since returns the time from a Unix time to the node's reply, by the node's clock.
func (n *node) since(unix int64) time.Duration {
	return seconds(max(0, n.Info.Int("server_time_usec")/1e6-unix))
}

// ago returns the time d before the node's reply, by the node's clock.
func (n *node) ago(d time.Duration) time.Time {
	return time.UnixMicro(n.Info.Int("server_time_usec")).Add(-d)
}

func seconds(n int64) time.Duration { return time.Duration(n) * time.Second }
