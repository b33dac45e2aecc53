package election

import (
	"cmp"
	"log/slog"

	"holdfast/conf"
	"holdfast/election/internal/localconf"
)

// Check returns an error if a sentinel would not start with the raft settings, users or certificates of cfg.
func Check(cfg *conf.SentinelConfig) error {
	s, err := New(conf.Of(*cfg), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	_, err = localconf.Users(cfg).All()
	return cmp.Or(err, s.loadTLS())
}
