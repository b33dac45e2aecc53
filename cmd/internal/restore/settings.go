package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/printable"
	"holdfast/conf"
)

// settingsPlan orders the settings so that none of them hinders the restore.
type settingsPlan struct {
	early []conf.Pair // before any key is deleted: limits that rise, and the encodings
	late  []conf.Pair // after the keys: all others
}

// planSettings decides which settings to restore, and when.
func (j *job) planSettings(ctx context.Context) error {
	settings := j.server.settable(j.contents.Settings)
	switch {
	case !j.Settings && len(settings) > 0:
		j.setup.note("Left out the settings (%s); --settings restores them", list(namesOf(settings)))
		return nil
	case !j.Settings:
		return nil
	case len(settings) == 0:
		j.setup.note("The snapshot has no settings; it holds only those that CONFIG SET gave a group")
		return nil
	case len(j.server.settings) == 0:
		return errors.New("cannot restore the settings: the user may not run CONFIG GET")
	}
	plan := &j.setup.settings
	for _, p := range settings {
		if why := j.server.reasonToLeave(p); why != "" {
			j.setup.note("Left out the setting %s %q, because %s", printable.Name(p.Name), p.Value, why)
			continue
		}
		j.setup.note("Will set %s to %q (now %q)", p.Name, p.Value, j.server.settings[p.Name])
		if helpsLoading(p, j.server.settings[p.Name]) {
			plan.early = append(plan.early, p)
		} else {
			plan.late = append(plan.late, p)
		}
	}
	return j.require(ctx, "the settings", "CONFIG", "SET", unusedName(), "")
}

// settable returns the settings under the names that CONFIG SET takes. At a proxy, one CONFIG SET changes both
// the nodes' setting and the proxies'. Elsewhere, the proxies' settings do not apply.
func (s *server) settable(all []conf.Pair) (settings []conf.Pair) {
	for _, p := range all {
		name, ofProxy := strings.CutPrefix(p.Name, "proxy.")
		if !ofProxy {
			settings = append(settings, p)
		} else if !slices.Contains(namesOf(all), name) {
			if s.backEnd != "" {
				p.Name = name
			}
			settings = append(settings, p)
		}
	}
	return settings
}

// reasonToLeave says why a setting cannot be restored or would do harm, or returns "".
func (s *server) reasonToLeave(p conf.Pair) string {
	current, known := s.settings[p.Name]
	d := conf.Lookup(conf.Node, p.Name)
	switch {
	case !known:
		return "the server does not have it"
	case d == nil || !d.OfGroup && p.Name != "maxclients": // a snapshot must not be able to set dir, for example
		return "it is not a setting of a group"
	case p.Name == "min-replicas-to-write" && number(p.Value) > s.info.Int("connected_slaves"):
		return "the server has fewer replicas, and would refuse all writes"
	case p.Name == "backup-retention" && keepsLess(p.Value, current):
		return "it would delete backups that are kept now"
	}
	return ""
}

// keepsLess compares two values of backup-retention, in which 0 means forever.
func keepsLess(restored, current string) bool {
	next, err := time.ParseDuration(restored)
	now, _ := time.ParseDuration(current)
	return restored != current && (err != nil || next != 0 && (now == 0 || next < now))
}

// helpsLoading reports whether a setting should be in force while the keys are loaded.
func helpsLoading(p conf.Pair, current string) bool {
	next, now := number(p.Value), number(current)
	switch p.Name {
	case "maxmemory":
		return next == 0 || now != 0 && next >= now
	case "proto-max-bulk-len", "client-query-buffer-limit":
		return next >= now
	case "maxmemory-policy":
		return p.Value == "noeviction"
	}
	return isEncodingLimit(p.Name)
}

// memoryLimits returns the maxmemory and the policy that will be in force after the restore.
func (s *settingsPlan) memoryLimits(info resp.Info, current map[string]string) (maxMemory int64, policy string) {
	all := slices.Concat(s.early, s.late)
	maxMemory, policy = info.Int("maxmemory"), info["maxmemory_policy"]
	if value := valueOf(all, "maxmemory"); value != "" {
		shards := int64(1) // before a cluster, INFO shows the sum, and CONFIG the limit of each master
		if each := number(current["maxmemory"]); each > 0 {
			shards = max(maxMemory/each, 1)
		}
		maxMemory = number(value) * shards
	}
	if value := valueOf(all, "maxmemory-policy"); value != "" {
		policy = value
	}
	return maxMemory, policy
}

func (j *job) applyEarlySettings(ctx context.Context) error {
	return j.apply(ctx, j.setup.settings.early)
}

func (j *job) applyLateSettings(ctx context.Context) error {
	late := j.setup.settings.late
	if valueOf(late, "maxmemory") != "" { // the estimate may have been too low
		info, err := j.link.info(ctx, "memory")
		if err != nil {
			return err
		}
		limit, _ := j.setup.settings.memoryLimits(info, j.server.settings)
		if used := info.Int("used_memory") - info.Int("mem_not_counted_for_evict"); used > limit {
			return fmt.Errorf("did not restore %s: the server uses %s, more than a maxmemory of %s", list(namesOf(late)), Bytes(used), Bytes(limit))
		}
	}
	return j.apply(ctx, late)
}

func (j *job) apply(ctx context.Context, settings []conf.Pair) (failed error) {
	for _, p := range settings {
		v, err := j.link.ask(ctx, anyDB, "CONFIG", "SET", p.Name, p.Value)
		j.changed = j.changed || v.Err() == nil
		if err != nil {
			return err
		}
		if v.Err() != nil {
			failed = errors.Join(failed, fmt.Errorf("cannot restore the setting %s: %s", p.Name, v.Text))
		}
	}
	return failed
}
