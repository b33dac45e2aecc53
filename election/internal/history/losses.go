package history

import (
	"fmt"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Discarded records that the node at addr has discarded acknowledged writes, although the failover seemed to lose
// none, as when the new master's files were damaged. It returns the reason for +possible-loss, or "" if there is
// nothing new to announce. A node repeats its reports, and each sentinel reads them itself.
func (l *Log) Discarded(g *group.Group, addr string, loss protocol.Loss) (reason string) {
	if g.Opened.Epoch < loss.Master || !isLost(g, loss) || isAnnounced(g, loss) { // a sentinel that lags decides later
		return ""
	}
	text := fmt.Sprintf("discarded acknowledged writes of epoch %d that its master lacks: see its log", loss.Epoch)
	if loss.File != "" {
		text += ", and " + loss.File + " in its dir"
	}
	if !l.Add(g.Name, Event{At: loss.At, Kind: "writes", Subject: addr, Text: text}) {
		return ""
	}
	reason = addr + " " + text
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.content
	if i := slices.IndexFunc(c.Failovers, func(f Failover) bool { return f.Group == g.Name && f.Epoch > loss.Epoch }); i >= 0 {
		if c.Failovers[i].Loss != "" {
			return reason // another node has reported this failover, which counts once
		}
		c.Failovers[i].Loss = reason
	}
	s := c.Groups[g.Name]
	s.Losses = s.Losses.and(loss.At)
	c.Groups[g.Name] = s
	l.saveSoon()
	return reason
}

// isLost decides what the node could not: whether the writes are this group's, and a master has served without them.
func isLost(g *group.Group, loss protocol.Loss) bool {
	own := slices.IndexFunc(g.Starts, func(s group.Start) bool { return s.Epoch == loss.Epoch && s.ReplID == loss.ReplID })
	return loss.Unless == 0 ||
		own >= 0 && slices.ContainsFunc(g.Starts[own+1:], func(s group.Start) bool { return s.ReplID != "" && uint64(s.Offset) < loss.Unless })
}

// isAnnounced reports whether a later master was chosen with +possible-loss. Group.LosslessFrom also passes over the
// epochs that a new or restored raft log does not know, for which nothing was announced.
func isAnnounced(g *group.Group, loss protocol.Loss) bool {
	known := func(epoch uint64) bool {
		return slices.ContainsFunc(g.Starts, func(s group.Start) bool { return s.Epoch == epoch })
	}
	return g.LosslessFrom > loss.Epoch && known(loss.Epoch) && known(g.LosslessFrom)
}
