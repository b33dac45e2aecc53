package election

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
	"holdfast/election/internal/localconf"
	"holdfast/election/internal/probe"
)

// nodeLogins returns the credentials with which the sentinel logs in to the nodes of g, and a fallback
// to try if they are refused. The table parameter is the configuration file's section for the group's
// name.
//
//  1. Credentials set with SENTINEL SET are tried first. If a node refuses them, the sentinel tries
//     those in its own configuration, because its raft log may predate the last password change.
//  2. If the group was added with SENTINEL MONITOR, a client chose its address, which is therefore not
//     trusted. Its nodes are sent neither the sentinel's own password nor one configured for other
//     nodes.
func nodeLogins(g *group.Group, table conf.Monitor, cfg *conf.SentinelConfig) (first, fallback probe.Login) {
	if localconf.Describes(table, g) {
		fallback = probe.Login{User: table.AuthUser, Password: table.AuthPass}
	}
	first.User = valueOr(g.Settings.AuthUser, fallback.User)
	if g.AskedAt == "" {
		fallback.User, fallback.Password = cfg.ComponentLogin(table.AuthUser, cmp.Or(table.AuthPass, cfg.DefaultAuthPass))
	}
	first.Password = valueOr(g.Settings.AuthPass, fallback.Password)
	if first.Password == fallback.Password && first.User == table.AuthUser {
		return fallback, probe.Login{}
	}
	return first, fallback
}

func (s *Sentinel) raftPasswords() consensus.Passwords {
	cfg := s.settings.Config()
	return consensus.Passwords{All: cfg.Passwords, Required: cfg.PasswordRequired(), Implied: peerSecret(cfg), OfMasters: s.masterPasswords}
}

// peerSecret returns the password of Redis's directives with which the sentinel logs in to the others, or "".
func peerSecret(cfg *conf.SentinelConfig) string { return cmp.Or(cfg.SentinelPass, cfg.RequirePass) }

// protectsRaftPort reports whether the raft port demands a secret or a certificate.
func protectsRaftPort(cfg *conf.SentinelConfig) bool {
	return cfg.PasswordRequired() || peerSecret(cfg) != "" || raftNeedsCertificate(cfg)
}

// checkRaftPort returns an error if the raft port, which listens at the given address, is open to other hosts that
// the client port refuses. In protected mode even a protected raft port is an error, because its members could not use
// each other's client ports.
func checkRaftPort(cfg *conf.SentinelConfig, users *acl.Users, listen string) error {
	host, _, err := net.SplitHostPort(listen)
	isLocal := err != nil || host == "localhost" || net.ParseIP(host).IsLoopback()
	isPasswordOptional := len(cfg.Passwords) > 0 && cfg.PasswordOptional
	switch {
	case isLocal:
		return nil
	case users.Open() && cfg.ProtectedMode:
		return fmt.Errorf("protected mode admits only this machine while no password is required, but the raft port listens at %s: "+
			"give all sentinels the same password or requirepass, or set protected-mode no if the network is trusted", listen)
	case users.Open(), isPasswordOptional, protectsRaftPort(cfg):
		return nil
	}
	return fmt.Errorf("the client port needs a login, but anyone could use the raft port at %s: "+
		"give all sentinels the same sentinel-pass (with sentinel-user), requirepass or password", listen)
}

// warnOfOpenPorts warns if the configuration has a password, but some port needs none.
func (s *Sentinel) warnOfOpenPorts() {
	cfg := s.settings.Config()
	hasPassword := !s.users.Open() || len(cfg.Passwords) > 0 || cfg.DefaultAuthPass != "" ||
		slices.ContainsFunc(cfg.Monitors, func(m conf.Monitor) bool { return m.AuthPass != "" })
	var open []string
	if s.users.Open() {
		open = append(open, "client port")
	}
	if !protectsRaftPort(cfg) {
		open = append(open, "raft port")
	}
	if hasPassword && len(open) > 0 {
		s.log.Warn("WARNING: anyone who reaches this sentinel's " + strings.Join(open, " or ") + " can change its groups without a password. " +
			"Set password or password-file on all components, then remove password-optional: see docs/separate-units.md#add-a-password-to-a-running-group")
	}
}
