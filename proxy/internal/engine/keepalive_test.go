package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestTimeoutOfPlainRedisSparesTheLinks(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	r := redistest.Start(t, "--timeout", "2")
	_, addr := startProxy(t, "--master", r.Addr)
	c, observer := connect(t, addr), connect(t, r.Addr)
	c.want("OK", "WATCH", "k")
	c.want("OK", "MULTI")
	c.want("QUEUED", "SET", "k", "v")
	connect(t, r.Addr).want("OK", "CLIENT", "SETNAME", "unused")
	testkit.Eventually(t, "Redis closes a connection that became idle later", func() bool {
		return !strings.Contains(observer.do("CLIENT", "LIST"), "name=unused")
	})
	c.want("[OK]", "EXEC")
}
