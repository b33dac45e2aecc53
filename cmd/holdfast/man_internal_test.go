package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"holdfast/conf"
)

func runRoot(t *testing.T, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(&out)
	if err := root.Execute(); err != nil {
		t.Fatalf("holdfast %v: %v", args, err)
	}
	return out.String()
}

func TestEachCommandHasAManualPage(t *testing.T) {
	dir := t.TempDir()
	runRoot(t, "man", dir)
	for _, name := range []string{"", "-node", "-sentinel", "-proxy", "-up", "-status", "-drill", "-cli", "-bench", "-check-rdb", "-check-aof", "-health", "-version", "-connection"} {
		b, err := os.ReadFile(filepath.Join(dir, "holdfast"+name+".1"))
		if err != nil {
			t.Error(err)
			continue
		}
		for line := range strings.Lines(string(b)) {
			if line[0] == '\'' || line[0] == '.' && !slices.Contains([]string{".TH", ".SH", ".SS", ".PP", ".TP", ".nf", ".fi"}, strings.Fields(line)[0]) {
				t.Errorf("holdfast%s.1: man would read this text as a command: %s", name, line)
			}
		}
	}
	node, err := os.ReadFile(filepath.Join(dir, "holdfast-node.1"))
	if err != nil || !strings.Contains(string(node), roff(`--maxmemory-samples "5"`)) {
		t.Errorf("the page of the node does not list its directives, %v", err)
	}
}

func TestEachCommandIsListedUnderATask(t *testing.T) {
	root := newRoot()
	root.InitDefaultHelpCmd()
	for _, c := range root.Commands() {
		if !root.ContainsGroup(c.GroupID) {
			t.Errorf("holdfast %s has no group: add it to a task in addSubcommands", c.Name())
		}
	}
	if help := runRoot(t, "--help"); !strings.Contains(help, "\nRun a group:\n  up ") || strings.Contains(help, "Additional Commands") {
		t.Errorf("the help does not list the commands by task:\n%s", help)
	}
	if page := manPage(root); !bytes.Contains(page, []byte(".SS Run a group\n.TP\n\\fBup\\fR")) {
		t.Errorf("the manual page does not list the commands by task:\n%s", page)
	}
}

func TestConnectionFlagsAreDescribedOnce(t *testing.T) {
	topic := runRoot(t, "help", "connection")
	for _, cmd := range withSubcommands(newRoot()) {
		if cmd.Flag("cacert") == nil {
			continue
		}
		help := runRoot(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			_, usage := pflag.UnquoteUsage(f)
			if !f.Hidden && strings.Contains(help, usage) == strings.Contains(strings.Join(strings.Fields(topic), " "), usage) {
				t.Errorf("%s: --%s must be described either in its help or in the topic", cmd.CommandPath(), f.Name)
			}
		})
		pointer := "(default port " + cmd.Flag("port").DefValue + `): see "holdfast help connection"`
		for _, text := range []string{help, string(manPage(cmd))} {
			if !strings.Contains(text, pointer) || strings.Contains(text, "cacertdir") {
				t.Errorf("%s: want %s in place of the flags:\n%s", cmd.CommandPath(), pointer, text)
			}
		}
	}
}

func TestCompletion(t *testing.T) {
	for _, c := range []struct {
		typed string // the last word is the one to complete
		want  string // one of the candidates
	}{
		{"no", "node\t"},
		{"node --appendo", "--appendonly\t"},
		{"node node.toml --maxmemory-policy ", "allkeys-lru\n"},
		{"node --appendonly ", "yes\n"},
		{"sentinel --monitor.", "--monitor.mymaster.quorum\t"},
		{"sentinel --monitor.other.qu", "--monitor.other.quorum\t"},
		{"sentinel --monitor.other.promotion ", "safe\n"},
		{"proxy --read-policy ", "nearest\n"},
		{"up --no", "--node-port\n"},
		{"drill kill-m", "kill-master\t"},
		{"status --cac", "--cacert\t"},
		{"drill switchover --sentinel-u", "--sentinel-user\t"},
		{"bench --pipe", "--pipeline\t"},
	} {
		if got := runRoot(t, append([]string{"__complete"}, strings.Split(c.typed, " ")...)...); !strings.Contains("\n"+got, "\n"+c.want) {
			t.Errorf("holdfast %s<Tab>: %q is not among\n%s", c.typed, c.want, got)
		}
	}
	if got := len(directivesOf("node")); got >= len(conf.Directives(conf.Node)) {
		t.Errorf("%d directives are offered: also those without effect", got)
	}
}
