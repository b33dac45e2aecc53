package commanddocs

import (
	"maps"
	"slices"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
)

// subcommands holds the HELP text of each command that has subcommands. Each list alternates between a
// subcommand's syntax and its description.
var subcommands = map[string][]string{
	"acl": acl.Help,
	"client": {
		"CACHING (YES|NO)", "Enable or disable tracking for the next command in OPTIN or OPTOUT mode.",
		"CAPA <capability> [...]", "Accepted for Valkey clients; has no effect.",
		"GETNAME", "Return the name of the current connection.",
		"GETREDIR", "Return the client ID we are redirecting to when tracking is enabled.",
		"ID", "Return the ID of the current connection.",
		"INFO", "Return information about the current client connection.",
		"KILL <ip:port> | <option> <value> [...]", "Kill connections. Options: ADDR, LADDR, TYPE, USER, SKIPME, ID, MAXAGE.",
		"LIST [TYPE <type> | ID <id> ...]", "Return information about client connections.",
		"NO-EVICT (ON|OFF)", "Protect the current client connection from eviction.",
		"NO-TOUCH (ON|OFF)", "Do not touch the access times of keys.",
		"PAUSE <timeout> [WRITE|ALL]", "Suspend all, or just writing, clients for <timeout> milliseconds.",
		"REPLY (ON|OFF|SKIP)", "Control the replies sent to the current connection.",
		"SETINFO <option> <value>", "Set LIB-NAME or LIB-VER of the current connection.",
		"SETNAME <name>", "Assign the name <name> to the current connection.",
		"TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]", "Enable or disable key tracking for client-side caching.",
		"TRACKINGINFO", "Return the tracking settings of the current connection.",
		"UNBLOCK <clientid> [TIMEOUT|ERROR]", "Unblock the specified blocked client.",
		"UNPAUSE", "End a pause."},
	"cluster": {
		"(every subcommand)", "Not supported: there is no cluster mode."},
	"command": {
		"(no subcommand)", "Return details about all commands.",
		"COUNT", "Return the number of commands.",
		"DOCS [<command> ...]", "Return the documentation of the specified commands, or of all commands.",
		"GETKEYS <full-command>", "Return the keys of a full command.",
		"INFO [<command> ...]", "Return details about the specified commands.",
		"LIST", "Return the names of all commands."},
	"config": {
		"GET <pattern> ...", "Return parameters matching the glob-like <pattern> and their values.",
		"RESETSTAT", "Reset the statistics that INFO reports.",
		"REWRITE", "Rewrite the configuration file.",
		"SET <directive> <value> ...", "Set the configuration <directive> to <value>."},
	"debug": {
		"CHANGE-REPL-ID", "Change the replication ID, which forces a full resync of every replica.",
		"DICT-RESIZING (0|1)", "Let hash tables grow only when overloaded (0), or normally (1).",
		"DIGEST", "Return a digest of all data.",
		"DIGEST-VALUE <key> ...", "Return digests of the values of keys.",
		"ERROR <text>", "Return an error.",
		"HTSTATS <dbid> [full]", "Return the state of a database's hash table.",
		"HTSTATS-KEY <key> [full]", "Return the state of the hash table of a value.",
		"LISTPACK <key>", "Print a compact value to the log.",
		"LOADAOF", "Load the append-only file again.",
		"LOG <text>", "Write a line to the log.",
		"OBJECT <key>", "Return low-level details of a value's encoding.",
		"PAUSE-CRON (0|1)", "Pause (1) or resume (0) periodic background tasks.",
		"POPULATE <count> [<prefix>] [<size>]", "Create <count> string keys.",
		"PROTOCOL <type>", "Return a sample value of the given RESP type.",
		"RELOAD [MERGE] [NOFLUSH] [NOSAVE]", "Write the snapshot file and load it.",
		"REPLICATE <target> <command> ...", "Send a command to the replicas without executing it.",
		"SET-ACTIVE-EXPIRE (0|1)", "Disable (0) or enable (1) background expiry. Keys still expire on access.",
		"SET-DISABLE-DENY-SCRIPTS (0|1)", "Allow scripts to run commands that are normally forbidden.",
		"SET-SKIP-CHECKSUM-VALIDATION (0|1)", "Accept RESTORE payloads with a wrong checksum.",
		"SLEEP <seconds>", "Block the node for <seconds>.",
		"STRINGMATCH-LEN <length> <pattern>", "Match <pattern> against a string of <length> letters.",
		"STRUCTSIZE", "Return the memory overhead per key in bytes."},
	"function": {
		"DELETE <library>", "Delete a library with its functions.",
		"DUMP", "Return all libraries as a payload for RESTORE.",
		"FLUSH [ASYNC|SYNC]", "Delete all libraries.",
		"KILL", "Kill the running function, if it has not written anything.",
		"LIST [LIBRARYNAME <pattern>] [WITHCODE]", "Return the libraries and their functions.",
		"LOAD [REPLACE] <code>", "Load a library.",
		"RESTORE <payload> [FLUSH|APPEND|REPLACE]", "Load the libraries of a dump, adding to or replacing the existing ones.",
		"STATS", "Return the running function and the numbers of libraries and functions."},
	"latency": {
		"DOCTOR", "Return a report of latency spikes, with advice.",
		"GRAPH <event>", "Return a graph of the samples of an event.",
		"HISTOGRAM [<command> ...]", "Return the latency distribution of each command.",
		"HISTORY <event>", "Return the time and the latency of the samples of an event.",
		"LATEST", "Return the latest sample of each event.",
		"RESET [<event> ...]", "Delete the samples of the specified events, or of all events."},
	"memory": {
		"DOCTOR", "Return memory problems reports.",
		"MALLOC-STATS", "Return statistics of the data allocator.",
		"PURGE", "Release unused memory to the operating system.",
		"STATS", "Return a breakdown of the server's memory usage.",
		"USAGE <key> [SAMPLES <count>]", "Return memory in bytes used by <key> and its value."},
	"module": {
		"LIST", "Return the modules; there are none."},
	"pubsub": {
		"CHANNELS [<pattern>]", "Return the currently active channels matching a <pattern>.",
		"NUMPAT", "Return number of subscriptions to patterns.",
		"NUMSUB [<channel> ...]", "Return the number of subscribers of the specified channels.",
		"SHARDCHANNELS [<pattern>]", "Return the currently active shard level channels matching a <pattern>.",
		"SHARDNUMSUB [<shardchannel> ...]", "Return the number of subscribers of the specified shard level channels."},
	"slowlog": {
		"GET [<count>]", "Return the last <count> slow commands (default 10, -1 for all): ID, time, microseconds, arguments, client address and name.",
		"LEN", "Return the length of the slowlog.",
		"RESET", "Reset the slowlog."},
}

// Helped returns the sorted names of the commands for which Help has a text, such as "client" and
// "config".
func Helped() []string { return slices.Sorted(maps.Keys(subcommands)) }

// Help returns the handler for the HELP subcommand of a command such as CLIENT or CONFIG. The reply
// has Redis's format: a heading line, and then each subcommand with its description.
func Help(container string) commands.Handler {
	lines := command.HelpLines(container, subcommands[container])
	return func(x *commands.Ctx) {
		x.Array(len(lines))
		for _, line := range lines {
			x.Simple(line)
		}
	}
}
