package conf

import (
	"slices"
	"strings"
)

// Redis 8 and Valkey have renamed some directives and added others that this version does not support.

// laterNames holds the Redis 8 and Valkey names of supported directives.
var laterNames = map[string]string{
	"primaryuser":                       "masteruser",
	"primaryauth":                       "masterauth",
	"server-cpulist":                    "server_cpulist",
	"bio-cpulist":                       "bio_cpulist",
	"aof-rewrite-cpulist":               "aof_rewrite_cpulist",
	"bgsave-cpulist":                    "bgsave_cpulist",
	"commandlog-execution-slower-than":  "slowlog-log-slower-than",
	"commandlog-slow-execution-max-len": "slowlog-max-len",

	"monitor.primary-reboot-down-after-period": "monitor.master-reboot-down-after-period",
}

// laterWords maps a "directive value" pair of Redis 8 or Valkey to the equivalent value in Holdfast.
var laterWords = map[string]string{"log-format legacy": "redis"}

// hasName reports whether name, in lower case, is the directive's name or one of its aliases.
func (d *Directive) hasName(name string) bool {
	return name == d.Name || name == d.Alias && name != "" || laterNames[name] == d.Name
}

const notYet = "a directive of later versions of Redis or Valkey, which this version does not have"

// isLater reports whether name is a directive of Redis 8 or Valkey that Holdfast does not support.
func isLater(name string) bool {
	_, listed := laterDirectives[name]
	return listed || slices.ContainsFunc(laterPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// isLaterDefault reports whether words turn an unsupported directive off or leave it at its default.
// Such a line deserves no warning.
func isLaterDefault(name string, words []string) bool {
	return len(words) == 1 && (strings.EqualFold(words[0], "no") || strings.EqualFold(words[0], laterDirectives[name]))
}

// laterDirectives maps the directives of Redis 8 and Valkey that Holdfast does not support to their
// defaults, where these matter. laterPrefixes lists the prefixes of their modules' directives.
var (
	laterDirectives = withDefaults(`
		active-defrag-cycle-us=500 aof-load-broken aof-load-broken-max-size aof-load-corrupt-tail-max-size=0
		array-slice-size=4096 array-sparse-kmax=10 array-sparse-kmin=5 auto-failover-on-shutdown
		client-default-resp cluster-announce-client-ipv4 cluster-announce-client-ipv6 cluster-announce-client-port=0
		cluster-announce-client-tls-port=0 cluster-blacklist-ttl=60 cluster-compatibility-sample-ratio=0
		cluster-config-save-behavior=sync cluster-databases=1 cluster-manual-failover-timeout=5000
		cluster-message-gossip-perc cluster-slot-migration-handoff-max-lag-bytes=1048576
		cluster-slot-migration-log-max-len=1000 cluster-slot-migration-max-archived-tasks
		cluster-slot-migration-sync-buffer-drain-timeout cluster-slot-migration-write-pause-timeout=10000
		cluster-slot-stats-enabled commandlog-large-reply-max-len=128 commandlog-large-request-max-len=128
		commandlog-reply-larger-than=1048576 commandlog-request-larger-than=1048576 debug-context
		dual-channel-replication-enabled enable-debug-assert events-per-io-thread extended-redis-compatibility hash-seed
		import-mode io-threads-always-active key-memory-histograms lazyexpire-nested-arbitrary-keys
		log-timestamp-format=legacy lookahead=16 lua-enable-deprecated-api lua-enable-insecure-api
		min-io-threads-avoid-copy-reply min-string-size-avoid-copy-reply min-string-size-avoid-copy-reply-threaded mptcp
		prefetch-batch-max-size=16 rdb-version-check=strict rdma-bind rdma-completion-vector=-1 rdma-port=0
		rdma-rx-size=1048576 repl-compression repl-mptcp repl-rdb-channel replica-full-sync-buffer-limit=0
		slot-migration-max-failover-repl-bytes=0 slowlog-entry-max-argc=32 slowlog-entry-max-string-len=128
		stream-idmp-duration=100 stream-idmp-maxsize=100 tls-auto-reload-interval=0
		unixsocketgroup`)
	laterPrefixes = []string{"search-", "ts-", "bf-", "cf-", "json-", "vset-", "search.", "bf.", "json.", "lua."}
)

// withDefaults parses a list of words of the form name or name=default.
func withDefaults(list string) map[string]string {
	defaults := map[string]string{}
	for word := range strings.FieldsSeq(list) {
		name, value, _ := strings.Cut(word, "=")
		defaults[name] = value
	}
	return defaults
}
