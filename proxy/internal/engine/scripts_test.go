package engine

import (
	"fmt"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/proxy/internal/scripts"
)

const incrScript = "return(redis.call('incr',KEYS[1]))"

var incrDigest = fmt.Sprintf("%x", scripts.DigestOf([]byte(incrScript)))

func TestScriptsSurviveARestartOfPlainRedis(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	c, call := connect(t, addr), "EVALSHA "+incrDigest+" 1 k"
	c.want(incrDigest, "SCRIPT", "LOAD", incrScript)
	for _, lines := range [][]string{
		{call + " => 1", "INCR k => 2", call + " => 3"},
		{"WATCH k => OK", "MULTI => OK", call + " => QUEUED", "EXEC => [1]"},
		{"ACL SETUSER caller on nopass ~* +@all -script -eval => OK", "AUTH caller any => OK", call + " => -NOSCRIPT", "RESET => RESET"},
		{"ACL SETUSER caller on nopass +@all -script => OK", "AUTH caller any => OK", "SCRIPT FLUSH => -NOPERM", "RESET => RESET", "SCRIPT FLUSH now => -ERR"},
		{"ACL SETUSER caller on nopass +@all -script => OK", "AUTH caller any => OK", "MULTI => OK", "SCRIPT FLUSH => -NOPERM", "EXEC => -EXECABORT", "RESET => RESET"},
		{"SCRIPT EXISTS " + incrDigest + " => [1]", "SCRIPT FLUSH => OK", call + " => -NOSCRIPT"},
	} {
		r.Kill()
		r.Restart(t)
		c.want("nil", "GET", "k")
		c.wantPipeline("", lines...)
	}
}

func TestRefusedExecIsNotRepeatedWithoutItsWatch(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	c := connect(t, addr)
	c.wantPipeline("", "WATCH k => OK", "MULTI => OK", "SET k v => QUEUED")
	host, port := hostPort(freeport.Addr(t))
	connect(t, r.Addr).want("OK", "REPLICAOF", host, port)
	c.want("nil", "EXEC")
}
