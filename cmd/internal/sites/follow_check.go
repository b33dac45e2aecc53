package sites

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/restore"
	"holdfast/cmd/internal/servercheck"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// checkFollow returns why the group cannot follow s, and warns of what may stop it later. It only reads.
func checkFollow(ctx context.Context, p *Pair, own protocol.SiteReport, s *source, follow protocol.SiteRequest, repeated bool) error {
	v, err := p.Own.Do(ctx, "INFO")
	if err != nil {
		return err
	}
	info := resp.ParseInfo(v.Text)
	p.say("The source has %s, and this group has %d.", restore.Count(s.info.KeyCount(), "key"), info.KeyCount())
	follow.DryRun = true
	next, err := introduce(ctx, p, own, s, follow)
	if err != nil {
		return err
	}
	if next.State == protocol.SiteFollowing && !s.isPeerOf(own) { // the master would learn that only by becoming stuck
		return errors.New("this server cannot continue the group's copy: add --replace, which first saves that in a file")
	}
	// The source raises its feature level permanently before this group's gate is asked.
	components := p.Survey()
	gated := info.Int("holdfast_feature_level") < int64(protocol.Release030Level)
	upgrade := components.Judge().Upgrade
	if gated && !s.name.IsServer() && upgrade.State == "incomplete" {
		return fmt.Errorf("finish the upgrade of this group first: %s", upgrade.Reason)
	}
	if !repeated {
		if err := checkData(ctx, p, info, s); err != nil {
			return err
		}
	}
	warnOfMachines(p, components.Nodes)
	if s.name.IsServer() {
		warnOfServer(ctx, p, s)
	} else {
		warnOfCommands(ctx, p, s)
	}
	return nil
}

// checkData checks that the group can hold the source's data. What a server does not let it check is only printed.
func checkData(ctx context.Context, p *Pair, own resp.Info, s *source) error {
	if s.name.IsServer() {
		p.say("Checking %s, as holdfast check-server does.", s.conn.Addr())
		facts, err := servercheck.Read(ctx, s.conn, 0)
		if err != nil {
			return fmt.Errorf("cannot check the source: %w", err)
		}
		report := servercheck.Assess(facts)
		report.Print(p.Out)
		if len(report.Obstacles) > 0 {
			return errors.New("remove what is in the way, and repeat the command")
		}
	}
	v, err := p.Own.Do(ctx, "CONFIG", "GET", "databases")
	if err != nil {
		return err
	}
	databases, _ := strconv.Atoi(v.Pairs()["databases"].Text)
	return checkRoom(s.info, own, databases)
}

func checkRoom(source, own resp.Info, databases int) error {
	needed := databases
	for field := range source {
		if db, err := strconv.Atoi(strings.TrimPrefix(field, "db")); err == nil {
			needed = max(needed, db+1)
		}
	}
	const tooLarge = "the source's data takes %s, and this group's %s is %s: raise it"
	size, maxMemory, limit := source.Int("used_memory_dataset"), own.Int("maxmemory"), own.Int("holdfast_memory_limit")
	switch {
	case needed > databases:
		return fmt.Errorf("the source has keys in database %d: set databases to at least %d on every machine, and restart it", needed-1, needed)
	case maxMemory > 0 && size > maxMemory && maxMemory != source.Int("maxmemory"): // a source may exceed its own
		return fmt.Errorf(tooLarge, restore.Bytes(size), "maxmemory", restore.Bytes(maxMemory))
	case limit > 0 && size > limit:
		return fmt.Errorf(tooLarge, restore.Bytes(size), "memory limit", restore.Bytes(limit))
	}
	return nil
}

// warnOfMachines names the nodes that lack a source-* setting which another has.
func warnOfMachines(p *Pair, nodes []view.Node) {
	for _, n := range nodes {
		var lacks []string
		for _, d := range conf.Directives(conf.Node) {
			has := func(n view.Node) bool { return n.Outline().Values[d.Name] != "" }
			if strings.HasPrefix(d.Name, "source-") && !has(n) && slices.ContainsFunc(nodes, has) {
				lacks = append(lacks, d.Name)
			}
		}
		if n.Err != nil {
			p.say("Warning: the source settings of %s are unknown: %v", n.Addr, n.Err)
		} else if len(lacks) > 0 {
			p.say("Warning: %s lacks %s, so it may be unable to follow as the master. Add that to its settings, and reload them.", n.Addr, strings.Join(lacks, " and "))
		}
	}
}
