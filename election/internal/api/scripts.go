//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

package api

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
	"holdfast/election/internal/scripts"
)

var errScriptsDenied = errors.New("Reconfiguration of scripts path is denied for security reasons. " +
	"Check the deny-scripts-reconfig configuration directive in your Sentinel configuration")

// splitScripts separates the script options of SENTINEL SET, which are local to this sentinel, from the
// replicated ones. It returns an error for a script that is not allowed.
func (s *Server) splitScripts(options []group.Option) (local, others []group.Option, err error) {
	for _, o := range options {
		name := strings.ToLower(o.Name)
		if name != scripts.Notification && name != scripts.ClientReconfig {
			others = append(others, o)
			continue
		}
		o.Name = name
		if s.Settings.Config().DenyScripts {
			return nil, nil, errScriptsDenied
		}
		if err := scripts.Check(o); err != nil {
			return nil, nil, err
		}
		local = append(local, o)
	}
	return local, others, nil
}

// setScripts changes the script paths of a group, and saves them to this sentinel's configuration
// file, if there is one.
func (s *Server) setScripts(g *group.Group, options []group.Option) error {
	for _, o := range options {
		s.Scripts.Set(g.Name, o.Name, o.Value)
		s.History.Add(g.Name, history.Event{At: time.Now(), Kind: "setting", Subject: "sentinel " + s.Machine.State().Sentinels[s.ID].Addr, Text: o.Name + " changed"})
		s.Events.Publish(g.Name, "+set", fmt.Sprintf("%s %s %s", g.Instance(g.Master.Addr), o.Name, o.Value))
	}
	return s.File.SaveOptions(g.Name, options)
}

// pendingScripts handles SENTINEL PENDING-SCRIPTS.
func pendingScripts(c *conn, _ [][]byte) {
	jobs, now := c.server.Scripts.Jobs(), time.Now()
	c.out = resp.AppendArray(c.out, len(jobs))
	for _, j := range jobs {
		flags, timeName, span := "scheduled", "run-delay", j.At.Sub(now)
		if j.Running {
			flags, timeName, span = "running", "run-time", now.Sub(j.At)
		}
		c.out = resp.AppendMap(c.out, c.proto, 5)
		c.out = resp.AppendArray(resp.AppendBulkString(c.out, "argv"), len(j.Argv))
		for _, arg := range j.Argv {
			c.out = resp.AppendBulkString(c.out, arg)
		}
		c.out = resp.AppendBulkString(resp.AppendBulkString(c.out, "flags"), flags)
		c.out = resp.AppendBulkInt(resp.AppendBulkString(c.out, "pid"), int64(j.PID))
		c.out = resp.AppendBulkInt(resp.AppendBulkString(c.out, timeName), max(0, span.Milliseconds()))
		c.out = resp.AppendBulkInt(resp.AppendBulkString(c.out, "retry-num"), int64(j.Attempts))
	}
}
