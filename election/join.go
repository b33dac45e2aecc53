package election

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/election/internal/api"
	"holdfast/election/internal/membership"
)

// joinRetry is the pause between this sentinel's attempts to join the raft cluster.
const joinRetry = 250 * time.Millisecond

// join asks the sentinel given by --join to add this sentinel to the raft cluster, and returns once
// this sentinel is a voting member. It retries while the other sentinels are unreachable or busy, and
// fails if they refuse. It does nothing if this sentinel is already a member, or uses discovery.
func (s *Sentinel) join(ctx context.Context) error {
	switch {
	case membership.Contains(s.raft.Members(), s.id), s.discovery != nil, s.repaired:
		return nil
	case s.cfg.Join == "":
		s.log.Warn("This sentinel has no vote: start it with --join and the address of another one that is already a raft member")
		return nil
	}
	s.log.Info("Joining the sentinels", "id", s.id, "raft", s.raftConfig().Addr, "through", s.cfg.Join)
	said := ""
	for {
		again, err := s.askToJoin(ctx, s.cfg.Join)
		switch {
		case err == nil && membership.Contains(s.raft.Members(), s.id):
			s.log.Info("This sentinel has joined", "members", membership.Format(s.raft.Members()))
			return nil
		case err != nil && !again:
			return fmt.Errorf("sentinel: cannot join the group of %s: %w", s.cfg.Join, err)
		case err != nil && err.Error() != said && ctx.Err() == nil:
			said = err.Error()
			s.log.Warn("Cannot join the sentinels yet; retrying", "through", s.cfg.Join, "error", said)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.stopped:
			return nil
		case <-time.After(joinRetry):
		}
	}
}

// askToJoin asks the sentinel at addr, once, to add this sentinel to the raft cluster. The
// boolean result reports whether a retry may succeed.
func (s *Sentinel) askToJoin(ctx context.Context, addr string) (again bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.AddWait+2*api.LeaderWait)
	defer cancel()
	conn, err := client.Dial(ctx, addr, s.peerOptions())
	if err != nil {
		return true, err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "SENTINEL", "RAFT", "ADD", s.id, s.raftConfig().Addr)
	if v.Kind != '-' {
		return true, err
	}
	code, text, _ := strings.Cut(v.Text, " ")
	if code == "ERR" && strings.HasPrefix(text, "unknown subcommand") {
		return false, errors.New("the sentinel given by --join runs an earlier release: upgrade all sentinels first")
	}
	return code == "TRYAGAIN" || code == "NOQUORUM" || strings.Contains(text, protocol.PhraseMaybeDone), errors.New(text)
}
