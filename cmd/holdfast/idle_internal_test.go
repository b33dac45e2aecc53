package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"holdfast/backend/netio/testkit"
)

// walk has the modes of each subcommand that has flags. A mode lists the flags whose effect does not show at a
// fake server, mostly because it takes time or a group; the end-to-end tests cover those.
var walk = map[string]string{
	"cli -p PORT GET k":                                 "",
	"cli -p PORT":                                       "",
	"cli -p PORT --eval password k":                     "",
	"cli -p PORT --pipe":                                "pipe-timeout",
	"cli -p PORT --scan":                                "",
	"cli -p PORT --bigkeys":                             "",
	"cli -p PORT --memkeys":                             "",
	"cli -p PORT --stat":                                "interval",
	"cli -p PORT --latency":                             "json quoted-json csv no-raw end",
	"cli -p PORT --latency-history":                     "json quoted-json csv no-raw end interval",
	"cli -p PORT --rdb -":                               "",
	"cli -p PORT --functions-rdb -":                     "",
	"cli -p PORT --replica":                             "csv",
	"cli -p PORT --restore empty.rdb":                   "replace keep-existing functions pipe-timeout",
	"bench -p PORT -c 1 -n 9 -t set,get":                "rate duration pipeline",
	"bench -p PORT -c 1 -n 9 SET __rand_int__ __data__": "rate duration pipeline",
	"bench -p PORT -c 1 -n 9 GET k":                     "rate duration pipeline",
	"health -p PORT":                                    "timeout",
	"health -p PORT --alive":                            "timeout",
	"health -p PORT --connected":                        "timeout",
	"health -p PORT --ready":                            "timeout",
	"check-server -p PORT":                              "timeout max-keys",
	"status --sentinel ADDR":                            "auth-user auth-pass wait",
	"status -p PORT":                                    "sentinel-user sentinel-pass",
	"config --sentinel ADDR":                            "auth-user auth-pass",
	"config reset maxmemory --sentinel ADDR":            "auth-user auth-pass",
	"report --sentinel ADDR --output report.tar.gz":     "auth-user auth-pass",
	"top -p PORT -i 100ms":                              "bytes json",
	"remove h --sentinel ADDR":                          "",
	"follow ADDR --sentinel ADDR":                       "auth-user auth-pass replace master-name stop proxy",
	"compare --sentinel ADDR":                           "auth-user auth-pass repair proxy",
	"switchover --to h --sentinel ADDR":                 "auth-user auth-pass keep-its-data proxy",
	"promote --sentinel ADDR":                           "auth-user auth-pass force back no-way-back writers-stopped proxy",
	"token create t --sentinel ADDR":                    "",
	"token list --sentinel ADDR":                        "",
	"token revoke t --sentinel ADDR":                    "",
	"drill kill-master --dir missing":                   serverFlags + " writers pipeline reads runs duration deadline json",
	"backup now -p PORT":                                "timeout",
	"backup list missing":                               "group branch json",
	"backup find missing k":                             "group branch",
	"backup verify missing":                             "group branch max-age quick",
	"backup dismiss missing b":                          "group branch",
	"backup keep missing b":                             "group branch",
	"backup restore empty.rdb -p PORT":                  "replace keep-existing functions force",
	"backup restore missing --output out.rdb":           "group branch to dry-run",
	"ca issue missing shop":                             "out days",
	"ca retire missing":                                 "dir force",
	"check-aof missing":                                 "accept-edits fix truncate-to-timestamp",
	"confirm --dir missing":                             "",
	"reload 0":                                          "timeout",
}

const (
	serverFlags = loginFlags + " " + tlsFlags + " auth-user auth-pass sentinel-user sentinel-pass"
	// What these ask for holds anyway, or needs a terminal. TestEveryToolTakesEveryName covers the address.
	exempt = "help version exit-code quiet no-auth-warning askpass raw resp2 host port uri"
	// These were not in b02a6a6, or are about the connection, so they may fail a command before its first request.
	mayFail = "keep-existing users functions settings dry-run stdin-tag socket dir tls tls-group-ca auth-user sentinel-user user to output force identity"
)

var samples = map[string]string{
	"password-file": "password", "cacert": "ca.crt", "cert": "app.pem", "tls-group-ca": "group.pem", "eval": "password", "restore": "empty.rdb",
	"rdb": "-", "functions-rdb": "-", "output": "-", "stdin-tag": "k", "tests": "set", "rate": "5000", "proxy": "ADDR", "sentinel": "ADDR",
	"interval": "0.001", "keyspace": "999999", "duration": "1s", "max-age": "1h", "wait": "1ms",
}

func TestEveryFlagHasAnEffectOrAWarning(t *testing.T) {
	testkit.Long(t)
	enterWithCA(t)
	server := startFake(t, "127.0.0.1:0", nil)
	varying := regexp.MustCompile(`[\d.]+ (ms|requests/s)|"\d+\.\d+"|[\d.]+[µm]?s\b|\.1:\d+|holdfast-\w+|[A-Z2-7]{26}|run this:\n.*`)
	observe := func(line string) outcome {
		must(t, os.RemoveAll("report.tar.gz")) // report overwrites nothing
		o := server.observe(t, strings.NewReplacer("PORT", server.port, "ADDR", server.addr).Replace(line))
		requests := strings.Split(varying.ReplaceAllString(o.requests, ""), "\n")
		slices.Sort(requests)
		o.out, o.errs, o.requests = varying.ReplaceAllString(o.out, ""), varying.ReplaceAllString(o.errs, ""), strings.Join(requests, "\n")
		return o
	}
	listed := func(name string, lists ...string) bool {
		return slices.Contains(strings.Fields(strings.Join(lists, " ")), name)
	}
	walked := map[string]bool{}
	for mode, unseen := range walk {
		cmd, _, err := newRoot().Find(strings.Fields(mode))
		must(t, err)
		walked[cmd.CommandPath()] = true
		plain := observe(mode)
		if again := observe(mode); again != plain {
			t.Fatalf("%s varies, so every flag would seem to have an effect: %+v and %+v", mode, plain, again)
		}
		cmd.Flags().AddFlagSet(cmd.InheritedFlags())
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if listed(f.Name, exempt, unseen) || listed("--"+f.Name, mode) || listed("-"+f.Shorthand, mode) && f.Shorthand != "" {
				return
			}
			value := cmp.Or(samples[f.Name], f.NoOptDefVal, map[string]string{"duration": "9s"}[f.Value.Type()], "2")
			path := strings.TrimPrefix(cmd.CommandPath(), "holdfast ")
			line := path + " --" + f.Name + "=" + value + strings.TrimPrefix(mode, path)
			o := observe(line)
			switch warned := regexp.MustCompile(`Warning: (-. \(--|--|the )` + f.Name + `\)? (2 )?has no effect`).MatchString(o.errs); {
			case warned && (o.out != plain.out || o.status != plain.status):
				t.Errorf("%s: the warning is wrong: %+v, without the flag %+v", line, o, plain)
			case o == plain:
				t.Errorf("%s: neither an effect nor a warning; add the flag to idleRules, or to this mode in walk", line)
			case plain.requests != "" && o.requests == "" && !listed(f.Name, mayFail) && !strings.HasPrefix(mode, "health"):
				t.Errorf("%s is refused: %s", line, o.errs)
			}
		})
	}
	for _, cmd := range withSubcommands(newRoot())[1:] {
		if parent := cmd.Parent().Name(); cmd.HasAvailableLocalFlags() && !walked[cmd.CommandPath()] && parent != "drill" && cmd.Name() != "drill" {
			t.Errorf("%s has flags, but no mode in walk", cmd.CommandPath())
		}
	}
}

func TestSurplusIsReported(t *testing.T) {
	enterWithCA(t)
	server := startFake(t, "127.0.0.1:0", nil)
	for line, said := range map[string]string{
		"cli %s --scan k":                                   `the argument "k" has no effect with --scan`,
		"cli %s --scan --pattern a --pattern b":             "--pattern is given more than once",
		"cli %s -n 1 -n 1 GET --db 2":                       "",
		"cli %s -3 -2 GET k":                                "-2 (--resp2) has no effect with -3",
		"cli %s -a x --pass y GET k":                        "--password is given more than once",
		"cli %s --restore= GET k":                           "--restore has no effect",
		"cli %s --restore empty.rdb --replace --rdb -":      "--restore has no effect with --rdb",
		"cli -u redis://ADDR/1 -n 2 %s --restore empty.rdb": "database is given twice",
		"health %s --alive --password-file missing":         "--password-file has no effect",
		"cli %s --json --raw GET k":                         "--raw has no effect with --json",
		"bench %s -c 1 -n 9 --rate 999 --duration 10ms":     "-n (--requests) has no effect with --duration",
	} {
		o := server.observe(t, fmt.Sprintf(strings.ReplaceAll(line, "ADDR", server.addr), "-p "+server.port))
		if o.requests == "" || !strings.Contains(o.errs, said) || said == "" && o.errs != "" {
			t.Errorf("%s: %+v\nwant a request and the message %q", line, o, said)
		}
	}
}
