package election

import (
	"context"
	"errors"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/localconf"
	"holdfast/election/internal/membership"
	"holdfast/election/internal/scripts"
)

// needsRestart lists the directives that take effect only at startup. SIGHUP applies all others.
var needsRestart = []string{
	"bind", "port", "unixsocket", "unixsocketperm", "tls-port", "admin", "raft.listen", // listeners
	"raft.id", "raft.advertise", "dir", // this sentinel's identity in raft, and where its state is stored
	"tls-replication", "tls-protocols", "raft.tls", "raft.timeout", // must match on all sentinels
	"logfile", "log-format", "pidfile", "daemonize", "supervised", // process setup
}

// bootstrapOnly lists the directives that apply only until a raft log exists. A reload ignores changes
// to them, which the sentinel itself may have written to the file.
var bootstrapOnly = []string{"raft.members", "raft.single", "join"}

// Reread reloads the configuration file and the ACL file. Users, passwords and all directives that need no
// restart take effect immediately. If either file is invalid, nothing changes.
func (s *Sentinel) Reread() { _ = s.Reload() }

// Reload reloads the configuration file and the ACL file. Unlike Reread, it returns any error in
// addition to logging it. It first waits for Start, because SIGHUP may arrive earlier.
func (s *Sentinel) Reload() error {
	if damage := s.damage.Load(); damage != nil {
		return damage
	}
	select {
	case <-s.running:
	case <-s.stopped:
		return errors.New("the sentinel has stopped")
	}
	var changed, fixed []string
	err := s.settings.Reread(func(read *conf.SentinelConfig, changes []conf.Pair, others []string) (err error) {
		for _, p := range changes {
			others = append(others, p.Name)
		}
		if err := s.tls.group.Refresh(); err != nil && !slices.Contains(others, "tls-group-ca") {
			return err
		}
		defer s.tls.group.Refresh() // ends plain links if tls-group-optional was turned off
		changed, fixed, err = s.applyConfig(read, others)
		return err
	})
	if err != nil {
		s.log.Warn("The configuration file was read again, and nothing was changed: " + err.Error())
		return err
	}
	if slices.Contains(changed, "timeout") {
		s.server.ApplyTimeout()
	}
	s.log.Info("The configuration file was read again", "changed", strings.Join(changed, " "), "needs-restart", strings.Join(fixed, " "))
	_, notes := s.Unapplied()
	for _, note := range notes {
		s.log.Warn(note)
	}
	return nil
}

// applyConfig applies a reloaded configuration atomically. The names argument lists the directives
// whose values differ from the running ones. It returns the directives that it applied (changed) and
// those that need a restart (fixed).
func (s *Sentinel) applyConfig(read *conf.SentinelConfig, names []string) (changed, fixed []string, err error) {
	var changes []conf.Pair
	for _, name := range names {
		switch {
		case slices.Contains(needsRestart, name), conf.TLSAwaitsRestart(name, names):
			fixed = append(fixed, name)
		case !slices.Contains(bootstrapOnly, name):
			text, _ := conf.Of(*read).Value(name)
			changes, changed = append(changes, conf.Pair{Name: name, Value: text}), append(changed, name)
		}
	}
	next := conf.Of(*s.settings.Config())
	if err := errors.Join(next.Put(changes...), s.file.Check(changes), s.mayLoadTLS(next.Config())); err != nil {
		return nil, nil, err
	}
	from, to := localconf.Users(s.settings.Config()), localconf.Users(next.Config())
	defined, err := to.All()
	if err = errors.Join(err, scripts.CheckAll(s.file.Name(), read.Monitors)); err != nil {
		return nil, nil, err
	}
	if err := checkRaftPort(next.Config(), defined, s.cfg.Raft.Listen); err != nil {
		return nil, nil, err
	}
	users, err := userconf.ChangesOf(s.users, from, to, defined)
	if err != nil {
		return nil, nil, err
	}
	if err := s.settings.Put(changes...); err != nil {
		return nil, nil, err
	}
	s.users.SetGroupPasswords(to.Group.Passwords, to.Group.PasswordRequired())
	ofDefault := func(line string) bool { return strings.HasPrefix(line, acl.DefaultName+" ") }
	if from.RequirePass != to.RequirePass && to.File == "" && !slices.ContainsFunc(to.Lines, ofDefault) {
		s.users.SetPassword(to.RequirePass)
	}
	if len(users.Names()) > 0 && to.File != "" && !slices.Contains(changed, "aclfile") {
		changed = append(changed, "aclfile")
	}
	if err := s.changeUsers(users); err != nil {
		return nil, nil, err
	}
	s.warnOfOpenPorts()
	for _, m := range slices.Concat(s.cfg.Monitors, read.Monitors) {
		s.firstTables.LoadOrStore(m.Name, m)
	}
	s.reread.Store(read)
	s.loop.post(func() { s.loop.applyMonitors(read.Monitors) })
	return append(changed, s.scripts.Load(read.Monitors)...), fixed, nil
}

// applyMonitors applies the monitored groups of a reloaded configuration file: it adds new groups and
// updates how the nodes of existing groups are probed. Settings stored in the raft log, including
// those from SENTINEL SET, take precedence and do not change.
func (l *loop) applyMonitors(read []conf.Monitor) {
	cfg := *l.cfg
	cfg.Monitors = slices.Clone(cfg.Monitors)
	for _, r := range read {
		i := slices.IndexFunc(cfg.Monitors, func(m conf.Monitor) bool { return m.Name == r.Name })
		if i < 0 {
			cfg.Monitors = append(cfg.Monitors, r)
			continue
		}
		cfg.Monitors[i] = r
	}
	l.cfg = &cfg
	l.s.monitors.Store(&cfg.Monitors)
}

// changeUsers applies user changes from the reloaded files, as ACL SETUSER and ACL DELUSER would.
func (s *Sentinel) changeUsers(changes userconf.Changes) error {
	s.users.OpenChannels(localconf.Users(s.settings.Config()).AllChannels)
	deleted, err := changes.Apply(s.users)
	s.server.UsersChanged(deleted)
	return err
}

// saveGroups updates the configuration file in the background when a group or its master has changed.
func (l *loop) saveGroups(state *group.State) {
	if !l.s.file.Exists() {
		return
	}
	var changed []string
	for name, g := range state.Groups {
		master := g.ClientMaster()
		if master != l.written[name] {
			changed = append(changed, name)
			l.written[name] = master // recorded as saved even if writing the file fails, so that the failure is logged only once
		}
	}
	for name := range l.written {
		if state.Removed[name] && state.Groups[name] == nil {
			changed = append(changed, name)
			delete(l.written, name)
		}
	}
	if len(changed) == 0 {
		return
	}
	l.start(func(context.Context) {
		if err := l.s.file.SaveGroups(changed); err != nil {
			l.log.Warn("Cannot write the groups and their masters into the configuration file; the raft log has them, so nothing is lost. Check that the file is writable", "groups", strings.Join(changed, " "), "error", err)
		}
	})
}

// saveMembers writes the list of raft members to the configuration file when it has changed, so that a
// sentinel that loses its raft log does not bootstrap a cluster from a stale list. A sentinel that was
// removed from the cluster writes nothing, because its list may be outdated. A file without a list
// stays without one.
func (l *loop) saveMembers() {
	now := membership.Format(l.members.voters)
	if now == l.members.written || !membership.Contains(l.members.voters, l.id) || !l.s.file.Exists() || l.s.discovery != nil {
		return
	}
	l.members.written = now
	l.start(func(ctx context.Context) {
		if err := l.members.saving.Do(ctx, l.s.file.SaveMembers); err != nil {
			l.log.Warn("Cannot write the new list of sentinels into the configuration file; the raft log has it, so nothing is lost. Check that the file is writable", "raft.members", now, "error", err)
		}
	})
}
