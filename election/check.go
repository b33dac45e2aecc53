package election

import (
	"cmp"
	"log/slog"

	"holdfast/backend/acl"
	"holdfast/conf"
	"holdfast/election/internal/discovery"
	"holdfast/election/internal/localconf"
)

// Check returns an error if a sentinel would not start with the raft settings, users or certificates of cfg.
func Check(cfg *conf.SentinelConfig) error {
	s, err := New(conf.Of(*cfg), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	users, err := localconf.Users(cfg).All()
	if err != nil {
		return err
	}
	return cmp.Or(s.loadTLS(), checkRaftPort(cfg, users, raftListen(cfg, users)))
}

// raftListen returns the address on which the raft port would listen.
func raftListen(cfg *conf.SentinelConfig, users *acl.Users) string {
	if cfg.Discovery == nil {
		return cfg.Raft.Listen
	}
	return discovery.Addresses(cfg, users.Default().NoPass()).Listen
}
