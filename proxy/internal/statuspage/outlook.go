package statuspage

import (
	"fmt"
	"slices"
	"strings"
)

// Outlook tells whether a master that failed now would be replaced.
type Outlook struct {
	Possible string `json:"possible"` // yes, no, partly (in some shards) or unknown
	Reason   string `json:"reason"`
}

// outlookOf judges a snapshot that the survey has completed.
func outlookOf(s *Snapshot) Outlook {
	switch s.BackEnd {
	case "master":
		return Outlook{"no", "The proxy has a fixed master and no sentinels."}
	case "cluster":
		return clusterOutlook(s.Shards)
	}
	return groupOutlook(s)
}

// groupOutlook requires a quorum of sentinels and a replica to promote. Holdfast's sentinels also wait for
// enough replicas to be sure that one of them has every acknowledged write (docs/safety.md).
func groupOutlook(s *Snapshot) Outlook {
	agreeing, refusing := replying(s.Sentinels, "OK"), replying(s.Sentinels, "NOQUORUM")
	replicas, candidates := countReplicas(s.Nodes)
	switch {
	case agreeing == nil && refusing != nil && strings.Contains(refusing.quorum, "Not enough"):
		return Outlook{"no", "Too few sentinels reach each other to agree."}
	case agreeing == nil && refusing != nil:
		return Outlook{"no", "The sentinels are waiting for nodes or for an operator."}
	case !slices.ContainsFunc(s.Sentinels, func(x Sentinel) bool { return x.Up }):
		return Outlook{"no", "No sentinel answers this proxy."}
	case agreeing == nil:
		return Outlook{"unknown", "The sentinels refuse SENTINEL CKQUORUM: check group, sentinel-user and sentinel-pass."}
	case s.Trouble != "":
		return Outlook{"unknown", "The sentinels have a quorum, but no master serves this proxy yet."}
	case candidates == 0:
		return Outlook{"no", "No replica could become the master."}
	case s.WriteAcks > 0 && replicas <= agreeing.holders-s.WriteAcks:
		return Outlook{"no", "A missing replica may have acknowledged writes that the others lack."}
	case agreeing.strict && replicas <= s.WriteAcks:
		return Outlook{"no", "A new master would have too few replicas for write-acks-policy strict."}
	}
	reason := "Sentinels have a quorum. " + count(candidates, "replica") + " can take over."
	if s.WriteAcks == 0 {
		reason += mayLose
	}
	return Outlook{"yes", reason}
}

const mayLose = " The latest writes could be lost."

// clusterOutlook requires a replica in the shard, and the votes of a majority of the masters that own slots.
func clusterOutlook(shards []Shard) Outlook {
	var masters, voters, covered int
	for _, s := range shards {
		if s.Slots == 0 {
			continue
		}
		masters++
		if slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Role == "master" && n.Up && !n.Silent }) {
			voters++
		}
		if _, candidates := countReplicas(s.Nodes); candidates > 0 {
			covered++
		}
	}
	switch {
	case masters == 0:
		return Outlook{"unknown", "The proxy knows no shard with slots."}
	case voters-1 <= masters/2:
		return Outlook{"no", fmt.Sprintf("Masters up: %d of %d. If one of them failed, the rest would be no majority.", voters, masters)}
	case covered == 0:
		return Outlook{"no", "No shard has a replica that could take over."}
	case covered < masters:
		return Outlook{"partly", fmt.Sprintf("No replica could take over in %d of %d shards.", masters-covered, masters)}
	}
	return Outlook{"yes", "Every shard has a replica that could take over." + mayLose}
}

// replying returns a sentinel whose reply to SENTINEL CKQUORUM starts with code, or nil. If there is a
// leader, only its reply counts, because the leader makes the decisions.
func replying(all []Sentinel, code string) *Sentinel {
	led := slices.ContainsFunc(all, func(s Sentinel) bool { return s.Leader })
	for i, s := range all {
		if s.Leader == led && strings.HasPrefix(s.quorum, code+" ") {
			return &all[i]
		}
	}
	return nil
}

// countReplicas returns how many replicas work, and how many of these may become the master.
func countReplicas(nodes []Node) (working, candidates int) {
	for _, n := range nodes {
		if n.Role == "replica" && n.Up && !n.Silent && !n.Syncing {
			working++
			if !n.NeverMaster {
				candidates++
			}
		}
	}
	return working, candidates
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
