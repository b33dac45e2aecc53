//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

package api

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/localconf"
)

// set handles SENTINEL SET name option value [option value …]. The leader commits the options as one entry,
// so they apply on every sentinel, survive restarts and override the configuration files. Script options
// are local and saved to this sentinel's file. Unlike in Redis, one invalid option rejects the whole
// command.
func set(c *conn, args [][]byte) {
	g := c.group(args[0])
	if g == nil {
		return
	}
	var scripts []group.Option
	options, err := optionsOf(args[1:])
	if slices.ContainsFunc(options, isFeatureLevel) {
		c.setFeatureLevel(g.Name, options)
		return
	}
	if err == nil {
		scripts, options, err = c.server.splitScripts(options)
	}
	if err == nil {
		err = c.server.mayCommit(g, options)
	}
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	at := len(c.out)
	if len(options) > 0 && !c.commitOptions(g.Name, options) {
		return
	}
	c.out = c.out[:at]
	if len(scripts) > 0 {
		err = c.server.setScripts(g, scripts)
	}
	c.saved("SENTINEL SET", err)
}

// leadSet executes SENTINEL SET on the leader.
func (c *conn) leadSet(name string, args [][]byte) {
	switch options, err := optionsOf(args); {
	case err != nil:
		c.fail("ERR " + err.Error())
	case slices.ContainsFunc(options, isFeatureLevel):
		if level, ok := c.featureLevelIn(options); ok {
			c.replyStatus(c.server.Leader.SetFeatureLevel(name, level))
		}
	default:
		c.replyStatus(c.server.Leader.Commit(name, &group.Set{Options: options}))
	}
}

// mayCommit validates new options for a group.
func (s *Server) mayCommit(g *group.Group, options []group.Option) error {
	for _, o := range options {
		if !utf8.ValidString(o.Value) { // raft entries are JSON, whose encoder replaces invalid UTF-8
			return fmt.Errorf("Invalid argument for SENTINEL SET '%s': it is not UTF-8; set such a value in each sentinel's file", o.Name)
		}
	}
	next, err := g.Settings.With(options)
	if least := 3 * s.cfg.Raft.Timeout; err == nil && next.Lease != g.Settings.Lease && next.Lease < least {
		err = fmt.Errorf("lease-milliseconds must be at least 3 x raft.timeout, %d", least.Milliseconds())
	}
	return err
}

// commitOptions commits a group's options through the leader and waits until they are applied locally. On
// failure it replies with the error and returns false.
func (c *conn) commitOptions(name string, options []group.Option) bool {
	at, words := len(c.out), []string{"SET", name}
	for _, o := range options {
		words = append(words, o.Name, o.Value)
	}
	c.forward(words...)
	if string(c.out[at:]) != "+OK\r\n" {
		return false
	}
	c.await(func(s *group.State) bool {
		g := s.Groups[name]
		if g == nil {
			return true
		}
		after, err := g.Settings.With(options)
		return err != nil || reflect.DeepEqual(after, g.Settings)
	})
	for _, o := range options {
		if d := conf.Lookup(conf.Sentinel, localconf.MonitorKey(o.Name)); d != nil && d.Inert != "" {
			c.server.Log.Warn(fmt.Sprintf("SENTINEL SET %s has no effect: %s", o.Name, d.Inert))
		}
	}
	return true
}

// optionsOf pairs names and values, and refuses options that sentinels do not have.
func optionsOf(args [][]byte) (options []group.Option, err error) {
	for i := 0; i < len(args); i += 2 {
		name := string(args[i])
		if strings.EqualFold(name, "primary-reboot-down-after-period") {
			name = "master-reboot-down-after-period" // the raft log holds the name that every release knows
		}
		if strings.EqualFold(name, "rename-command") {
			err = fmt.Errorf("SENTINEL SET '%s' is denied: %s", name, conf.Lookup(conf.Sentinel, localconf.MonitorKey(name)).Inert)
		}
		if i+1 == len(args) {
			err = group.UnknownOption(name)
		}
		if err != nil {
			return nil, err
		}
		options = append(options, group.Option{Name: name, Value: string(args[i+1])})
	}
	return options, nil
}
