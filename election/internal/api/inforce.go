package api

import (
	"encoding/json"
	"fmt"
	"strings"

	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

// inForce handles HOLDFAST CONFIG group, which explains this sentinel's settings, and HOLDFAST CONFIG RESET name …,
// which undoes SENTINEL CONFIG SET.
func (c *conn) inForce(args [][]byte) {
	s := c.server
	if len(args) > 1 && strings.EqualFold(string(args[0]), "reset") {
		c.replyStatus(s.File.Reset(stringsOf(args[1:])))
	} else if g := c.group(args[0]); g != nil {
		text, _ := json.Marshal(append(s.Settings.Explain(), s.ExplainGroup(g)...)) // no field can fail to marshal
		c.out = resp.AppendBulk(c.out, text)
	}
}

// GroupOptions returns a group's settings, except the login, by the names that they have in the file.
func GroupOptions(set group.Settings) map[string]string {
	all := map[string]string{
		"quorum": fmt.Sprint(set.Quorum), "parallel-syncs": fmt.Sprint(set.ParallelSyncs), "fencing": "yes",
		"down-after-milliseconds": fmt.Sprint(set.DownAfter.Milliseconds()), "failover-timeout": fmt.Sprint(set.FailoverTimeout.Milliseconds()),
	}
	for _, o := range set.Ours() {
		all[o.Name] = o.Value
	}
	if set.Lease == 0 {
		all["fencing"] = "no"
		delete(all, "lease-milliseconds")
	}
	return all
}

// ExplainGroup compares the settings that are in force for a group with this sentinel's file.
func (s *Server) ExplainGroup(g *group.Group) []conf.Value {
	set, inForce := g.Settings, GroupOptions(g.Settings)
	inForce["notification-script"], inForce["client-reconfig-script"] = "", ""
	for name, text := range map[string]*string{"auth-user": set.AuthUser, "auth-pass": set.AuthPass} {
		if text != nil {
			inForce[name] = *text
		}
	}
	for _, script := range s.Scripts.Paths(g.Name) {
		inForce[script[0]] = script[1]
	}
	return s.Settings.ExplainGroup(g.Name, inForce)
}
