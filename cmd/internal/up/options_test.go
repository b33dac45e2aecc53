package up

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

func TestParse(t *testing.T) {
	o, err := Parse(strings.Fields("--dir d --nodes 2 --proxies=2 --restart-after 500ms --down-after-milliseconds 1000 " +
		"--node.maxmemory 1gb --LOGLEVEL debug --proxy.read-policy master"))
	if err != nil {
		t.Fatal(err)
	}
	if o.Dir != "d" || o.Nodes != 2 || o.Proxies != 2 || o.RestartAfter != 500*time.Millisecond {
		t.Errorf("%+v", o)
	}
	var want supervise.Settings
	want.Add(conf.Sentinel, "monitor.down-after-milliseconds", "1000")
	want.Add(conf.Node, "maxmemory", "1gb")
	for _, kind := range []conf.Part{conf.Node, conf.Sentinel, conf.Proxy} {
		want.Add(kind, "loglevel", "debug")
	}
	want.Add(conf.Proxy, "read-policy", "master")
	if !slices.Equal(o.Extra, want) {
		t.Errorf("settings %v, want %v", o.Extra, want)
	}
}

func TestOneFlagMovesAllPorts(t *testing.T) {
	o, err := Parse(strings.Fields("--node-port 7100 --port-offset 50"))
	if err != nil {
		t.Fatal(err)
	}
	if o.NodePort != 7150 || o.ProxyPort != 6430 || o.SentinelPort != 26429 || o.RaftPort != 27429 || o.AdminPort != 9171 {
		t.Errorf("%+v", o)
	}
}

func TestParseRefuses(t *testing.T) {
	for args, want := range map[string]string{
		"nodes 3":                    `"nodes" is not a flag`,
		"--nodes":                    "--nodes needs a value",
		"--nodes three":              `"three" is not a number`,
		"--restart-after soon":       "not a duration",
		"--nodes 0":                  "at least one node",
		"--down-after-millisecond 9": "did you mean down-after-milliseconds?",
		"--nonesuch 1":               "no component knows this key",
		"--proxy.maxmemory 1gb":      "no component knows this key",
		"--port 7000":                "use --node-port, --sentinel-port or --proxy-port",
		"--node.managed no":          "sets this directive itself",
		"--slaveof x":                "sets this directive itself",
		"--raft.id s1":               "sets this directive itself",
		"--raft.members s1=h:1":      "use --raft-port",
	} {
		if _, err := Parse(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want an error with %q", args, err, want)
		}
	}
}

// Every component must accept the command line that is planned for it.
func TestPlanIsWhatThePartsAccept(t *testing.T) {
	for _, args := range []string{
		"",
		"--nodes 1 --sentinels 1 --proxies 2",
		"--sentinels 1 --raft-single yes --raft-id s1 --raft-listen 127.0.0.1:27379 --raft-advertise 127.0.0.1:27379 --raft-members s1=127.0.0.1:27379",
		"--join 127.0.0.1:26379 --name mymaster --cluster=",
		"--monitor.quorum 3 --node.log-format logfmt --primaryauth x",
		"--nodes 5 --sentinels 5 --write-acks 2 --down-after-milliseconds 1000 --hold-timeout 20s --maxmemory 100mb",
	} {
		o, err := Parse(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		o.Dir = t.TempDir()
		parts, err := Plan(o)
		if err != nil {
			t.Fatal(err)
		}
		if len(parts) != o.Nodes+o.Sentinels+o.Proxies {
			t.Fatalf("%q: %d parts", args, len(parts))
		}
		for _, p := range parts {
			if err := load(p); err != nil {
				t.Errorf("%q: %s %v: %v", args, p.Name, p.Args, err)
			}
		}
	}
}

func load(p Part) (err error) {
	switch p.Kind {
	case conf.Node:
		_, err = conf.New[conf.NodeConfig](p.Args[1:]...)
	case conf.Sentinel:
		_, err = conf.New[conf.SentinelConfig](p.Args[1:]...)
	case conf.Proxy:
		_, err = conf.New[conf.ProxyConfig](p.Args[1:]...)
	}
	return err
}

func TestPlanGivesSettingsToThoseWhoKnowThem(t *testing.T) {
	o, err := Parse(strings.Fields("--write-acks 2 --quorum 3 --nodes 3 --sentinel.loglevel debug --requirepass a --sentinel.requirepass b --proxy.auth-pass c"))
	if err != nil {
		t.Fatal(err)
	}
	parts, err := Plan(o)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range parts {
		line := strings.Join(p.Args, " ")
		for text, kinds := range map[string]conf.Part{
			"--write-acks 2":                    conf.Node,
			"--monitor.mymaster.write-acks 2":   conf.Sentinel,
			"--monitor.mymaster.quorum 3":       conf.Sentinel,
			"--loglevel debug":                  conf.Sentinel,
			"--managed yes":                     conf.Node,
			"--monitor.mymaster.master 127.0.0": conf.Sentinel,
			"--sentinels 127.0.0.1:26379":       conf.Proxy,
			"--masterauth a":                    conf.Node,
			"--monitor.mymaster.auth-pass a":    conf.Sentinel,
			"--sentinel-pass b":                 conf.Sentinel | conf.Proxy,
			"--auth-pass a":                     0, // explicit flags take precedence
			"--auth-pass c":                     conf.Proxy,
		} {
			if got, want := strings.Contains(line, text), kinds&p.Kind != 0; got != want {
				t.Errorf("%s has %q: %v, want %v: %s", p.Name, text, got, want, line)
			}
		}
	}
}

func TestAppendOnlyFileIsOnUnlessPersistenceIsChosen(t *testing.T) {
	for args, want := range map[string]bool{
		"":                         true,
		"--appendfsync always":     true,
		"--save= --appendonly yes": true,
		"--appendonly no":          false,
		"--node.AppendOnly=no":     false,
		"--save=":                  false,
		"--node.save=":             false,
	} {
		o, err := Parse(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		parts, err := Plan(o)
		if err != nil {
			t.Fatal(err)
		}
		node, err := conf.New[conf.NodeConfig](parts[0].Args[1:]...)
		if err != nil {
			t.Fatal(err)
		}
		if got := node.Config().AppendOnly; got != want {
			t.Errorf("up %s: appendonly is %v, want %v", args, got, want)
		}
		if !node.Config().AOFTimestamps {
			t.Errorf("up %s: the append-only file has no timestamps", args)
		}
	}
}

func TestPlanRefusesWrongSettingsOfTheBackup(t *testing.T) {
	for flags, want := range map[string]string{
		"--backup-url s3://id:hush@bucket":                      "keys do not belong in the URL",
		"--backup-url s3://bucket --backup-credentials id:hush": "not the keys themselves",
		"--node.backup-url s3://bucket?ca-file=/missing.pem":    "ca-file: open /missing.pem",
		"--backup-url file:///backup --backup-retention 7":      "with a unit",
	} {
		o, err := Parse(strings.Fields(flags))
		if err == nil {
			_, err = Plan(o)
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want %q", flags, err, want)
		}
	}
}

func TestPlanRefusesPortsThatCannotBe(t *testing.T) {
	for args, want := range map[string]string{
		"--node-port 60000":                        "does not exist",
		"--proxy-port 7002":                        "would share port 7002",
		"--sentinel-port 30000 --raft-port 30001":  "would share port 30001",
		"--admin-port 65535 --proxies 2":           "port 65536",
		"--node-port 7001 --proxy-port 17003 ":     "would share port 17003",
		"--sentinel-port 5000 --proxy-port 5003":   "",
		"--tls-port 7443":                          "would share port 7443",
		"--proxy.tls-port 7443":                    "",
		"--control-port 7443":                      "would share port 7443",
		"--nodes 1 --control-port 17001":           "",
		"--node-port 0":                            "port 0",
		"--nodes 1 --node-port 7001 --proxies 1  ": "",
	} {
		o, err := Parse(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		_, err = Plan(o)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
