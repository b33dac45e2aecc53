package backends

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// topCounts checks the counts of short-lived clients, which use a key in each way that has its own path for replies.
func topCounts(c *cell) {
	user, key := c.id+"top", c.expand("#\xff")
	operator := c.connect().call("+OK", "ACL SETUSER "+user+" on >secret ~* +@all -@admin +client|list")
	operator.call("+OK", "SET #large", strings.Repeat("v", 100_000))
	operator.call("+OK", "HOLDFAST.TOP START # 60000").do("HOTKEYS START METRICS 1 NET") // an error if another proxy is late
	const clients, requests, uses = 4, 12, 4
	for range clients {
		app := c.connect().call("+OK", "AUTH "+user+" secret").call(":1", "RPUSH", key, "v").call(":1", "LLEN", key)
		app.call("+OK", "MULTI").call("+QUEUED", "LLEN", key).do("EXEC")
		app.do("BLPOP", key, "0")
		app.do("GET #large")
		app.call("-NOPERM ", "HOTKEYS GET").call("-NOPERM ", "COMMANDLOG GET 1 LARGE-REPLY").call("-NOPERM ", "HOLDFAST.TOP GET #").call("+OK", "QUIT")
	}
	var top protocol.Top
	operator.send("HOLDFAST.TOP GET #")
	text := operator.value().Text
	has := func(rows []protocol.TopRow, name string, n int64) bool {
		return slices.ContainsFunc(rows, func(r protocol.TopRow) bool { return string(r.Name) == name && r.Requests == n })
	}
	if json.Unmarshal([]byte(text), &top) != nil || !has(top.Users, user, clients*requests) || !has(top.Keys, key, clients*uses) || top.Replies[0].Bytes < 100_000 {
		c.Errorf("wrong counts in %s", text)
	}
	operator.do("HOTKEYS STOP")
	if reply := operator.do("HOTKEYS GET"); !strings.Contains(reply, c.expand("#large")) {
		c.Errorf("HOTKEYS GET: %s", reply)
	}
	operator.call("+OK", "MULTI").call("-ERR ", "HOTKEYS GET").call("-EXECABORT ", "EXEC")
	want := fmt.Sprintf("holdfast_proxy_user_requests_total{user=%q} %d\n", user, clients*requests)
	if _, metrics := c.get("/metrics"); !strings.Contains(metrics, want) || strings.Contains(metrics, c.expand("#")) {
		c.Errorf("want %s and no key in:\n%s", want, metrics)
	}
}
