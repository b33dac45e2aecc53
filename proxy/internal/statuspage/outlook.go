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

// outlookOf judges a snapshot that the survey has completed. Package verdict has judged a Holdfast group already.
func outlookOf(s *Snapshot) Outlook {
	switch {
	case s.Verdicts != nil:
		return Outlook{string(s.Verdicts.Failover.Answer), s.Verdicts.Failover.Reason}
	case s.BackEnd == "master":
		return Outlook{"no", "The proxy has a fixed master and no sentinels."}
	case s.BackEnd == "cluster":
		return clusterOutlook(s.Shards)
	}
	return redisSentinelOutlook(s)
}

// redisSentinelOutlook requires a quorum of sentinels and a replica to promote.
func redisSentinelOutlook(s *Snapshot) Outlook {
	replying := func(code string) bool {
		return slices.ContainsFunc(s.Sentinels, func(x Sentinel) bool { return strings.HasPrefix(x.quorum, code+" ") })
	}
	switch candidates := countCandidates(s.Nodes); {
	case !replying("OK") && replying("NOQUORUM"):
		return Outlook{"no", "Too few sentinels reach each other to agree."}
	case !slices.ContainsFunc(s.Sentinels, func(x Sentinel) bool { return x.Up }):
		return Outlook{"no", "No sentinel answers this proxy."}
	case !replying("OK"):
		return Outlook{"unknown", "The sentinels refuse SENTINEL CKQUORUM: check group, sentinel-user and sentinel-pass."}
	case s.Trouble != "":
		return Outlook{"unknown", "The sentinels have a quorum, but no master serves this proxy yet."}
	case candidates == 0:
		return Outlook{"no", "No replica could become the master."}
	default:
		return Outlook{"yes", "Sentinels have a quorum. " + count(candidates, "replica") + " can take over." + mayLose}
	}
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
		if countCandidates(s.Nodes) > 0 {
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

// countCandidates returns how many replicas may become the master.
func countCandidates(nodes []Node) (candidates int) {
	for _, n := range nodes {
		if n.Role == "replica" && n.Up && !n.Silent && !n.Syncing && !n.NeverMaster {
			candidates++
		}
	}
	return candidates
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
