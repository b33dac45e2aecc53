package compat

import (
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// sessionsInMulti are requests of one connection each. Their transactions change or show the state of the
// connection.
var sessionsInMulti = map[string]string{
	"databases":                  "MULTI|SELECT 1|SET k 1|SELECT 2|SET k 2|EXEC|GET k|SELECT 1|GET k|SELECT 0|GET k",
	"a database that is missing": "MULTI|SELECT 99|SET k 3|EXEC|GET k|SELECT 0|GET k",
	"subscriptions":              "MULTI|SUBSCRIBE a|EXEC|GET k|PING|UNSUBSCRIBE a|GET k",
	"several names":              "MULTI|SUBSCRIBE a b c|PING|UNSUBSCRIBE b|PSUBSCRIBE p*|EXEC|GET k|UNSUBSCRIBE a|PUNSUBSCRIBE|UNSUBSCRIBE c|GET k",
	"all names":                  "MULTI|SUBSCRIBE a|UNSUBSCRIBE|UNSUBSCRIBE|GET k|EXEC|GET k",
	"subscriptions in RESP3":     "HELLO 3|SUBSCRIBE a|MULTI|SUBSCRIBE b|SELECT 4|PUBSUB NUMSUB a b|SET k 4|UNSUBSCRIBE a|EXEC|PUBSUB NUMSUB a b|GET k",
	"shards":                     "MULTI|SSUBSCRIBE a|MONITOR|SUNSUBSCRIBE a|EXEC|GET k",
	"names of clients":           "MULTI|CLIENT SETNAME x|SET k 5|CLIENT GETNAME|CLIENT NO-EVICT ON|CLIENT KILL ID 987654321|EXEC|CLIENT GETNAME",
	"nothing but CLIENT":         "MULTI|CLIENT GETNAME|CLIENT SETNAME a\x00b|CLIENT LIST TYPE master|CLIENT UNBLOCK 987654321|EXEC|CLIENT GETNAME",
	"subscribed and CLIENT":      "MULTI|SUBSCRIBE a|CLIENT GETNAME|GET k|EXEC|UNSUBSCRIBE a|GET k",
	"DISCARD":                    "MULTI|SELECT 1|CLIENT SETNAME x|SUBSCRIBE a|DISCARD|GET k|CLIENT GETNAME",
	"a broken WATCH":             "WATCH k|SET k 6|MULTI|SELECT 1|CLIENT SETNAME x|SUBSCRIBE a|EXEC|GET k|CLIENT GETNAME",
	"a WATCH that holds":         "WATCH k|MULTI|SELECT 1|SET k 7|EXEC|GET k|SELECT 0|GET k",
	"errors at queueing":         "MULTI|SELECT|SET k 8|EXEC|MULTI|SELECT 1|SUBSCRIBE|EXEC|MULTI|CLIENT SETNAME|EXEC|MULTI|CLIENT SETNAME x|SYNC|EXEC|CLIENT GETNAME|GET k",
	"tracking":                   "HELLO 3|MULTI|CLIENT TRACKING ON NOLOOP|GET k|EXEC|CLIENT TRACKINGINFO|SET k 9|MULTI|CLIENT TRACKINGINFO|CLIENT TRACKING OFF|EXEC|CLIENT TRACKINGINFO",
	"CACHING":                    "HELLO 3|CLIENT TRACKING ON OPTIN|MULTI|CLIENT CACHING YES|GET k|EXEC|CLIENT CACHING NO|CLIENT TRACKING OFF",
	"HELLO":                      "MULTI|SET k 10|HELLO 3|EXEC|GET nosuch",
	"AUTH":                       "MULTI|AUTH limited x|SET k 11|EXEC|ACL WHOAMI|GET k",
	"data like a message":        "HELLO 3|CLIENT TRACKING ON NOLOOP|RPUSH l message a b|LRANGE l 0 -1|CLIENT GETNAME|LSET l 0 invalidate|LRANGE l 0 1|CLIENT GETNAME",
	"data like one in RESP2":     "CLIENT TRACKING ON NOLOOP|RPUSH l message a b|LRANGE l 0 -1|CLIENT GETNAME|MULTI|SUBSCRIBE a|EXEC|UNSUBSCRIBE a|LRANGE l 0 -1|CLIENT GETNAME",
}

// Transactions that contain connection commands return the same bytes and leave the same session
// state as on one server, also for a restricted user.
func TestSessionCommandsInMultiAnswerAsRedis(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	reference := redistest.Start(t).Addr
	node := startComparedNode(t)
	proxy := harness.StartServer(t, exec.Command(harness.Program(), "proxy", "--master", node, "--admin", ""))
	for _, addr := range []string{reference, node} {
		harness.MustDo(t, addr, "ACL", "SETUSER", "limited", "on", "nopass", "allkeys", "allchannels", "+@all", "-config")
	}
	for name, requests := range sessionsInMulti {
		for _, requests := range []string{requests, "AUTH limited x|" + requests} {
			// The proxy answers RESET before the node notices that the subscriber's connection is closed.
			harness.Await(t, 20*time.Second, "the last session's subscriptions have ended", func() error {
				v, err := harness.Do(t, time.Minute, node, "PUBSUB", "CHANNELS")
				if err == nil && len(v.Elems) > 0 {
					err = fmt.Errorf("%q have subscribers", v.Strings())
				}
				return err
			})
			want, got := transcript(t, reference, requests), transcript(t, proxy, requests)
			if !bytes.Equal(want, got) {
				t.Errorf("%s: %s\n  redis-server: %q\n  here:         %q", name, requests, want, got)
			}
		}
	}
}

// hello is the reply to HELLO, which names the server.
var hello = regexp.MustCompile(`(?s)%7\r\n\$6\r\nserver.*modules\r\n\*0\r\n`)

// transcript sends requests in one piece, and returns all that comes until RESET is answered.
func transcript(t *testing.T, addr, requests string) (all []byte) {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(20 * time.Second))
	chunk := make([]byte, 64<<10)
	var out []byte
	for _, request := range append([]string{"FLUSHALL"}, strings.Split(requests+"|RESET", "|")...) {
		out = resp.AppendCommand(out, strings.Split(request, " ")...)
	}
	if _, err := nc.Write(out); err != nil {
		t.Fatal(err)
	}
	for !bytes.HasSuffix(all, []byte("+RESET\r\n")) {
		n, err := nc.Read(chunk)
		if err != nil {
			t.Errorf("%s: %s: after %q: %v", addr, requests, all, err)
			return all
		}
		all = append(all, chunk[:n]...)
	}
	return hello.ReplaceAll(all, nil)
}
