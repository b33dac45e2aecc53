package operations

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/conf"
)

func awaitRedisVersion(t *testing.T, addr, version string) {
	t.Helper()
	for _, request := range []string{"HELLO", "INFO server", "EVAL return(redis.REDIS_VERSION) 0"} {
		testkit.AwaitReply(t, addr, version, request)
	}
}

// psyncAsOlder asks for the stream as a node of an earlier release does.
func psyncAsOlder(t *testing.T, addr string) error {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	fmt.Fprint(conn, "REPLCONF holdfast 1 run-id older incarnation older\r\nPSYNC ? -1\r\n")
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "+FULLRESYNC"):
			return nil
		case strings.HasPrefix(line, "-"):
			return errors.New(line)
		}
	}
	return errors.New("no reply to PSYNC")
}

// The first expiring field raises the level without an error, even in the middle of a script.
func TestFeatureLevelRisesAtFirstUse(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	sentinel := c.State().Sentinels[0].Addr
	awaitRedisVersion(t, c.Proxy(), conf.NewestRedisVersion)
	testkit.AwaitReply(t, sentinel, "feature-level 0", "SENTINEL MASTER mymaster")
	harness.MustDo(t, c.Proxy(), "EVAL", "redis.call('HSET', KEYS[1], 'f', 'v') return redis.call('HEXPIRE', KEYS[1], 1000, 'FIELDS', 1, 'f')", "1", "h")
	testkit.AwaitReply(t, sentinel, "feature-level 1", "SENTINEL MASTER mymaster")
	if err := psyncAsOlder(t, c.Master().Addr); err == nil || !strings.Contains(err.Error(), "feature level 1") {
		t.Errorf("an older replica got %v", err)
	}
	testkit.AwaitReply(t, sentinel, "must be between 0 and 3", "SENTINEL SET mymaster feature-level 4")
	testkit.AwaitReply(t, sentinel, "cannot be combined", "SENTINEL SET mymaster feature-level 0 quorum 2")
	harness.MustDo(t, c.Proxy(), "DEL", "h")
	testkit.AwaitReply(t, sentinel, "OK", "SENTINEL SET mymaster feature-level 0")
	testkit.AwaitReply(t, c.Master().Addr, "holdfast_feature_level:0", "INFO replication")
	if err := psyncAsOlder(t, c.Master().Addr); err != nil {
		t.Errorf("at level 0, an older replica got %v", err)
	}
}
