package conf

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// laterValues holds the directives to which Redis 8 or Valkey have added values that Holdfast lacks.
// Each function returns the closest supported value, or its argument if that is no such addition.
var laterValues = map[string]func(text string) string{
	"io-threads":             fewerThreads,
	"log-format":             replacing(map[string]string{"logfmt": "redis"}),
	"maxmemory-policy":       replacing(map[string]string{"allkeys-lrm": "allkeys-lru", "volatile-lrm": "volatile-lru"}),
	"notify-keyspace-events": withoutLaterEvents,
	"repl-diskless-load":     replacing(map[string]string{"flushdb": "flush-before-load"}),
	"shutdown-on-sigint":     withoutClusterShutdown,
	"shutdown-on-sigterm":    withoutClusterShutdown,
	"tls-auth-clients-user":  replacing(map[string]string{"uri": "off"}),
}

// replaceLaterValue replaces a value that only Redis 8 or Valkey support, with a warning, so that their
// files and flags load. TOML files and CONFIG SET refuse such values.
func (s *allSources) replaceLaterValue(from *setting) {
	closest := laterValues[from.key]
	if closest == nil || from.syntax == inTOML || s.part == Proxy {
		return
	}
	given := strings.Join(from.words, " ")
	if used := closest(given); used != given {
		from.words = []string{used}
		why := fmt.Sprintf("%s %q is not supported: Holdfast uses %q instead", from.key, given, used)
		s.warnings = append(s.warnings, Warning{Place: from.at, Why: why})
	}
}

func replacing(closest map[string]string) func(string) string {
	return func(text string) string { return cmp.Or(closest[strings.ToLower(text)], text) }
}

// fewerThreads lowers a number of threads that only Valkey allows to Redis's maximum.
func fewerThreads(text string) string {
	if n, err := strconv.Atoi(text); err == nil && 128 < n && n <= 256 {
		return "128"
	}
	return text
}

// withoutLaterEvents removes Redis 8's event classes for arrays (a), overwritten keys (o), changed
// types (c), rate limits (r) and hash fields (S, T, I, V).
func withoutLaterEvents(text string) string {
	return strings.Map(func(class rune) rune {
		if strings.ContainsRune("aocrSTIV", class) {
			return -1
		}
		return class
	}, text)
}

// withoutClusterShutdown removes the shutdown options that concern only a Valkey Cluster.
func withoutClusterShutdown(text string) string {
	ofCluster := func(word string) bool { return strings.EqualFold(word, "safe") || strings.EqualFold(word, "failover") }
	words := strings.Fields(text)
	if !slices.ContainsFunc(words, ofCluster) {
		return text
	}
	return cmp.Or(strings.Join(slices.DeleteFunc(words, ofCluster), " "), "default")
}

// CheckSetting reports how a node would treat one line of a redis.conf, regardless of other lines. It
// returns the warnings that the node would log, or the error that would stop it from starting.
func CheckSetting(name, value string) ([]Warning, error) {
	s := allSources{part: Node}
	s.take(&setting{syntax: inLines, key: strings.ToLower(name), words: []string{value}})
	if len(s.problems) > 0 {
		return nil, s.problems[0].Err
	}
	return s.warnings, nil
}
