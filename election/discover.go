package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/discovery"
)

// openDiscovery gives a sentinel without a member list its raft ID and address.
func (s *Sentinel) openDiscovery() (err error) {
	if s.cfg.Discovery == nil {
		return nil
	}
	if s.discovery, err = discovery.Open(s.cfg, s.users.Default().NoPass(), s.log); err != nil {
		return fmt.Errorf("sentinel: %w", err)
	}
	cfg := *s.cfg
	cfg.Raft = s.discovery.Raft()
	s.cfg, s.id, s.runID = &cfg, cfg.Raft.ID, cmp.Or(cfg.Discovery.MyID, s.runID)
	return nil
}

// discover runs the discovery agent until ctx ends.
func (s *Sentinel) discover(ctx context.Context) {
	s.loop.start(s.warnOfUnsharedGroups)
	s.discovery.Run(ctx, &discovery.Sentinel{
		Raft: s.raft, RunID: s.runID, TLS: s.tls.outward, Client: s.announced, Nodes: s.knownNodes, Commit: s.commitPending,
		Join: func(ctx context.Context, through string) error {
			_, err := s.askToJoin(ctx, through)
			return err
		},
	})
}

// warnOfUnsharedGroups waits until this sentinel has been in a cluster with a leader for a while, and
// names the groups that are only in its own file. Only the leader's file adds groups to the raft log.
func (s *Sentinel) warnOfUnsharedGroups(ctx context.Context) {
	for led := 0; led < 2; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(api.LeaderWait):
		}
		if s.discovery.Member() && s.raft.Leader() != "" {
			led++
		}
	}
	state := s.machine.State()
	for _, m := range *s.monitors.Load() {
		if state.Groups[m.Name] == nil && !state.Removed[m.Name] {
			s.log.Warn(m.Name + " is not monitored, because the leading sentinel's file lacks it: add it to the files of all sentinels, and reload them")
		}
	}
}

// knownNodes returns the nodes of all groups, whether committed, configured or pending, and the
// highest quorum of the groups that are not committed.
func (s *Sentinel) knownNodes() (nodes []discovery.Node, quorum int) {
	cfg, state := s.settings.Config(), s.machine.State()
	monitors := map[string]conf.Monitor{}
	for _, m := range *s.monitors.Load() {
		monitors[m.Name] = m
	}
	for name, g := range state.Groups {
		login, _ := nodeLogins(g, monitors[name], cfg)
		for addr := range g.Nodes {
			nodes = append(nodes, discovery.Node{Group: name, Addr: addr, User: login.User, Password: login.Password})
		}
	}
	for name, m := range s.withPending(monitors) {
		if state.Groups[name] != nil || state.Removed[name] {
			continue
		}
		quorum = max(quorum, m.Quorum)
		for _, addr := range append([]string{m.Master}, m.Replicas...) {
			nodes = append(nodes, discovery.Node{Group: name, Addr: addr, User: m.AuthUser, Password: m.AuthPass})
		}
	}
	return nodes, quorum
}

// withPending completes the logins of the configured groups, and applies the pending changes. As in
// nodeLogins, an address that a client chose gets only the password that a client set.
func (s *Sentinel) withPending(monitors map[string]conf.Monitor) map[string]conf.Monitor {
	cfg := s.settings.Config()
	for name, m := range monitors {
		m.AuthUser, m.AuthPass = cfg.ComponentLogin(m.AuthUser, cmp.Or(m.AuthPass, cfg.DefaultAuthPass))
		monitors[name] = m
	}
	if s.discovery == nil {
		return monitors
	}
	for _, p := range s.discovery.Pending() {
		m, configured := monitors[p.Name]
		if !configured {
			m = conf.Monitor{Master: p.Master, Quorum: p.Quorum}
		}
		m.AuthUser, m.AuthPass = cmp.Or(p.Options["auth-user"], m.AuthUser), cmp.Or(p.Options["auth-pass"], m.AuthPass)
		if quorum, err := strconv.Atoi(p.Options["quorum"]); err == nil {
			m.Quorum = quorum
		}
		monitors[p.Name] = m
	}
	return monitors
}

// masterPasswords returns the different passwords of which a new sentinel must know one. Any client can
// choose a password with SENTINEL SET, so those count only if the configuration file has none.
func (s *Sentinel) masterPasswords() (all []string) {
	cfg := s.settings.Config()
	for _, m := range *s.monitors.Load() {
		if _, password := cfg.Login(m.AuthUser, cmp.Or(m.AuthPass, cfg.DefaultAuthPass)); password != "" {
			all = append(all, password)
		}
	}
	if len(all) == 0 {
		nodes, _ := s.knownNodes()
		for _, n := range nodes {
			if n.Password != "" {
				all = append(all, n.Password)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// challenge returns an error reply if this sentinel uses discovery, and the new member m does not
// know the master's password. The raft log may contain that password.
func (s *Sentinel) challenge(m consensus.Member) error {
	if s.discovery == nil {
		return nil
	}
	switch err := s.raft.Challenge(context.Background(), m.Addr); {
	case errors.Is(err, consensus.ErrMasterPassword):
		return fmt.Errorf("ERR cannot add %s: %w", m.ID, err)
	case err != nil:
		return fmt.Errorf("TRYAGAIN cannot reach a new sentinel at %s, which must be its raft address: %w", m.Addr, err)
	}
	return nil
}

// isOrphan reports whether p only sets options of a group that has been removed.
func isOrphan(p discovery.Pending, removed map[string]bool) bool {
	return p.Master == "" && removed[p.Name]
}

// commitPending repeats the commands that this sentinel accepted before it was a member. It returns
// false if they should be tried again.
func (s *Sentinel) commitPending(ctx context.Context, p discovery.Pending) (done bool) {
	if isOrphan(p, s.machine.State().Removed) {
		s.log.Warn("Dropping a SENTINEL SET from before this sentinel joined, because its group was removed", "group", p.Name)
		return true
	}
	conn, err := s.dialPeer(ctx, s.id, s.announced(), s.peerOptions())
	if err != nil {
		return false
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*api.LeaderWait)
	defer cancel()
	if host, port, _ := net.SplitHostPort(p.Master); host != "" && !s.machine.HasGroup(p.Name) {
		_, _ = conn.Do(ctx, "SENTINEL", "MONITOR", p.Name, host, port, strconv.Itoa(p.Quorum)) // another sentinel may be first
	}
	if exists := s.machine.HasGroup(p.Name); !exists || len(p.Options) == 0 {
		return exists
	}
	set := []string{"SENTINEL", "SET", p.Name}
	for name, value := range p.Options {
		set = append(set, name, value)
	}
	_, err = conn.Do(ctx, set...)
	if errors.As(err, new(resp.Error)) && !strings.HasPrefix(err.Error(), "NOQUORUM") {
		s.log.Warn("A SENTINEL SET from before this sentinel joined has failed: repeat it", "group", p.Name, "error", err.Error())
		return true
	}
	return err == nil
}
