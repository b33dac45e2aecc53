package tables

import (
	"fmt"
	"strings"
)

// table describes how clients use one of the tables. Requests are inline commands.
type table struct {
	name    string
	inProxy bool                        // a proxy has such a table too
	login   string                      // the first requests of each client
	enter   func(names []string) string // begins a holding
	leave   func(names []string) string // ends it; nil if only closing the connection does
	blocks  bool                        // enter gets no reply

	outlivesClients bool // closing the connection ends no holding

	// Only the node with the history gets burst, after the history, from one of the remaining clients. It may refer to
	// the history's size as SIZE. The remaining holdings are entered again after it.
	burst string

	probe   string // requests that use the table, and leave it as it was
	content string // requests whose replies show the content, beside INFO
}

var tables = []table{
	{name: "channels", inProxy: true, enter: all("SUBSCRIBE %s"), leave: all("UNSUBSCRIBE %s"),
		probe: "PUBLISH nobody m\nPUBSUB CHANNELS none", content: "PUBSUB CHANNELS"},
	{name: "shard channels", inProxy: true, enter: all("SSUBSCRIBE %s"), leave: all("SUNSUBSCRIBE %s"),
		probe: "SPUBLISH nobody m\nPUBSUB SHARDCHANNELS none", content: "PUBSUB SHARDCHANNELS"},
	{name: "patterns", inProxy: true, enter: all("PSUBSCRIBE %s"), leave: all("PUNSUBSCRIBE %s"),
		probe: "PUBLISH nobody m", content: "PUBSUB NUMPAT"},
	{name: "blocked clients", inProxy: true, enter: all("BLPOP %s 3600"), blocks: true, probe: "SET k v\nSWAPDB 0 1"},
	{name: "watched keys", inProxy: true, enter: all("WATCH %s"), probe: "SET k v\nSWAPDB 0 1"},
	{name: "keys of clients that leave", inProxy: true, login: tracking, enter: all("EXISTS %s"), probe: "SET k v"},
	{name: "keys that change", login: tracking, enter: all("EXISTS %s"), leave: each("SET %[1]s v\nDEL %[1]s"), probe: "SET k v",
		burst: `EVAL "for i = 1, SIZE do redis.call('get', 'burst:of:changes:' .. i) end" 0` + "\n" + writeKeys},
	{name: "prefixes", login: "HELLO 3", enter: each("CLIENT TRACKING ON BCAST PREFIX %s"), probe: "SET k v"},
	{name: "broadcast", login: "HELLO 3\nCLIENT TRACKING ON BCAST", enter: all("EXISTS %s"), burst: writeKeys, probe: "SET k v"},
	{name: "scripts", outlivesClients: true, enter: each(`SCRIPT LOAD "return '%s'"`), leave: each(`EVAL "return {'%s'}" 0`), burst: "SCRIPT FLUSH",
		probe: "SCRIPT EXISTS " + strings.Repeat("0", 40)},
	{name: "functions", outlivesClients: true, leave: each("FUNCTION DELETE %s"), probe: "FUNCTION LIST LIBRARYNAME none", content: "FUNCTION LIST",
		enter: each(`FUNCTION LOAD REPLACE "#!lua name=%[1]s\nredis.register_function('%[1]s', function() end)"`)},
}

const (
	shared    = "name_000000_000" // in all holdings, or in none
	tracking  = "HELLO 3\nCLIENT TRACKING ON"
	writeKeys = `EVAL "for i = 1, SIZE do local k = 'burst:of:changes:' .. i; redis.call('set', k, 1); redis.call('del', k) end" 0` +
		"\nSCRIPT FLUSH"
)

// contentFields are the fields of INFO that count the entries of the tables.
var contentFields = []string{
	"blocked_clients", "total_blocking_keys", "total_watched_keys", "pubsub_channels", "pubsub_patterns", "pubsubshard_channels",
	"tracking_total_prefixes", "number_of_cached_scripts", "number_of_functions",
}

// all makes one request for all names.
func all(format string) func([]string) string {
	return func(names []string) string { return fmt.Sprintf(format, strings.Join(names, " ")) }
}

// each makes a request for each name.
func each(format string) func([]string) string {
	return func(names []string) string {
		var requests strings.Builder
		for _, name := range names {
			fmt.Fprintf(&requests, format+"\n", name)
		}
		return requests.String()
	}
}
