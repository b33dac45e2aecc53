package api

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
)

// failoverCommand handles SENTINEL FAILOVER.
func failoverCommand(c *conn, args [][]byte) {
	mode := stringsOf(args[1:])
	switch _, err := parseTarget(mode); {
	case len(mode) == 0:
		mode = []string{"PLANNED"}
	case len(mode) == 1 && strings.EqualFold(mode[0], "FORCE"):
		mode[0] = "FORCE"
	case err != nil:
		c.fail(err.Error())
		return
	}
	c.awaitGroup(string(args[0]), time.Now().Add(LeaderWait))
	if c.group(args[0]) != nil {
		c.leadIfSimulating()
		request := append([]string{"FAILOVER", string(args[0])}, mode...)
		c.forwardWith(LeaderWait, request, func(ctx context.Context, leader group.Sentinel) (resp.Value, bool) {
			if len(mode) > 1 { // the leader waits for the named node before it refuses, so an election must not use up that time
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(context.Background(), LeaderWait)
				defer cancel()
			}
			return c.server.askLeader(ctx, leader.Addr, request)
		})
	}
}

// parseTarget parses TO host:port epoch [DIFFERING].
func parseTarget(words []string) (failover.Target, error) {
	mayDiffer := len(words) == 4 && strings.EqualFold(words[3], "DIFFERING")
	if (len(words) == 3 || mayDiffer) && strings.EqualFold(words[0], "TO") {
		if epoch, err := strconv.ParseUint(words[2], 10, 64); err == nil {
			return failover.Target{Addr: words[1], Epoch: epoch, MayDiffer: mayDiffer}, nil
		}
	}
	return failover.Target{}, errors.New("ERR syntax error")
}

// leadSwitch handles SENTINEL FAILOVER with TO on the leader.
func (c *conn) leadSwitch(name string, words []string) {
	to, err := parseTarget(words)
	if err == nil {
		err = c.server.Leader.SwitchTo(name, to)
	}
	c.replyStatus(err)
}
