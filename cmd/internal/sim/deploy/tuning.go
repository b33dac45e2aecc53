package deploy

import "math/rand/v2"

// tunings lists values that change no guarantee, but reach code that the defaults rarely do with little data.
var tunings = []struct {
	key    string
	values []string
}{
	{"repl-backlog-size", []string{"16kb"}},
	{"repl-backlog-max-size", []string{"0", "64kb"}},
	{"repl-diskless-sync-delay", []string{"1"}},
	{"repl-ping-replica-period", []string{"1"}},
	{"auto-aof-rewrite-min-size", []string{"16kb", "128kb"}},
	{"aof-use-rdb-preamble", []string{"no", "yes"}},
	{"appendfsync", []string{"always"}},
	{"save", []string{"10 1"}},
	{"hash-max-listpack-entries", []string{"2"}},
	{"list-max-listpack-size", []string{"4"}},
	{"stream-node-max-entries", []string{"4"}},
	{"read-policy", []string{"master", "nearest", "replica"}},
	{"shared-connections", []string{"2"}},
	{"dedicated-idle", []string{"0", "1"}},
	{"fast-down", []string{"no", "yes"}},
}

// DrawSettings returns tuning for Spec.Settings.
func DrawSettings(r *rand.Rand) map[string]string {
	settings := map[string]string{ // the defaults depend on the real machine
		"node.event-loops":  pick(r, "1", "1", "2"),
		"proxy.event-loops": pick(r, "1", "1", "2"),
	}
	for _, t := range tunings {
		if r.IntN(3) == 0 {
			settings[t.key] = pick(r, t.values...)
		}
	}
	if r.IntN(3) == 0 {
		settings["appendfsync"], settings["write-acks-durable"] = "always", "yes"
	}
	if settings["repl-ping-replica-period"] == "1" { // otherwise an idle link would time out
		settings["repl-timeout"] = pick(r, "4", "60")
	}
	return settings
}

func pick(r *rand.Rand, values ...string) string { return values[r.IntN(len(values))] }
