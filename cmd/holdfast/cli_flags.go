package main

import (
	"os"
	"time"

	"github.com/spf13/pflag"

	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/reach"
)

// cliFlags are the flags of redis-cli that apply to Holdfast.
type cliFlags struct {
	server                 reach.Flags
	scope                  restoreFlags // its pattern also serves --scan, --bigkeys and --memkeys
	repeat                 int
	interval               float64
	resp2, resp3           bool
	raw, formatted         bool
	csv, json, quotedJSON  bool
	between, behind        string
	last, exitCode         bool
	tag                    string
	pipe                   bool
	pipeTimeout            int
	scan, bigKeys, memKeys bool
	kind                   string
	count, samples         int
	stat, latency          bool
	latencyHistory         bool
	eval                   string
	rdb, functionsRDB      string
	restore                string
	replica                bool
	version                bool
}

func (f *cliFlags) register(s *pflag.FlagSet) {
	s.SetInterspersed(false) // arguments after the command name are not flags, even if they start with a dash
	s.BoolVarP(&f.version, "version", "v", false, "version for cli")
	s.BoolP("cluster", "c", false, "ignored: there is no cluster; accepted so that existing scripts work")
	_ = s.MarkHidden("cluster")
	s.BoolVarP(&f.resp2, "resp2", "2", false, "use RESP2")
	s.BoolVarP(&f.resp3, "resp3", "3", false, "use RESP3")
	s.IntVarP(&f.repeat, "repeat", "r", 1, "number of times to send the command; -1: forever")
	s.Float64VarP(&f.interval, "interval", "i", 0, "seconds between two commands of --repeat, or two lines of --stat or --latency-history")
	s.BoolVar(&f.raw, "raw", false, "print replies unformatted")
	s.BoolVar(&f.formatted, "no-raw", false, "print replies formatted for reading")
	s.BoolVar(&f.csv, "csv", false, "print CSV")
	s.BoolVar(&f.json, "json", false, "print JSON; uses RESP3 unless -2 is given")
	s.BoolVar(&f.quotedJSON, "quoted-json", false, "print JSON with all unprintable characters escaped")
	s.StringVarP(&f.between, "delimiter", "d", "\n", "separator between the elements of an unformatted reply")
	s.StringVarP(&f.behind, "end", "D", "\n", "text after an unformatted reply")
	s.BoolVarP(&f.exitCode, "exit-code", "e", false, "exit 1 when the reply is an error (always on)")
	s.BoolVarP(&f.last, "stdin", "x", false, "use standard input as the last argument")
	s.StringVarP(&f.tag, "stdin-tag", "X", "", "use standard input in place of this argument")
	f.server.RegisterRedisCLI(s)
	f.registerModes(s)
}

func (f *cliFlags) registerModes(s *pflag.FlagSet) {
	s.BoolVar(&f.pipe, "pipe", false, "send requests from standard input, and count the replies")
	s.IntVar(&f.pipeTimeout, "pipe-timeout", 30, "seconds without a reply after which --pipe gives up; 0: never")
	s.BoolVar(&f.scan, "scan", false, "print the keys")
	s.BoolVar(&f.bigKeys, "bigkeys", false, "find the values with the most elements")
	s.BoolVar(&f.memKeys, "memkeys", false, "find the values that take the most memory")
	s.IntVar(&f.samples, "memkeys-samples", 5, "number of elements to sample per value; 0: all")
	s.StringVar(&f.kind, "type", "", "with --scan: only keys of this type")
	s.IntVar(&f.count, "count", 0, "COUNT hint for SCAN")
	s.BoolVar(&f.stat, "stat", false, "print server statistics every second")
	s.BoolVar(&f.latency, "latency", false, "measure the latency of PING; in a terminal, until q or Ctrl-C")
	s.BoolVar(&f.latencyHistory, "latency-history", false, "like --latency, with a new line every 15 seconds")
	s.StringVar(&f.rdb, "rdb", "", "write a snapshot of the server's data to this file; -: to standard output")
	s.StringVar(&f.restore, "restore", "", "load this snapshot file, which may be compressed, into the running server; -: from standard input")
	f.scope.register(s, "with --restore: ")
	s.Lookup("pattern").Usage = "with --scan, --bigkeys, --memkeys, --restore: only keys that match this pattern"
	s.StringVar(&f.functionsRDB, "functions-rdb", "", "like --rdb, with the server's functions only")
	s.BoolVar(&f.replica, "replica", false, "print the commands that the server sends to its replicas")
	s.StringVar(&f.eval, "eval", "", "run a script from this file; a comma separates its keys from its arguments")
}

// options converts the flags to client options.
func (f *cliFlags) options(s reach.Server) cli.Options {
	o := clientOptions(s)
	o.RESP3, o.Output = f.resp3 || (f.json || f.quotedJSON) && !f.resp2, f.output()
	o.Between, o.Behind = f.between, f.behind
	o.Repeat, o.Interval = f.repeat, time.Duration(f.interval*float64(time.Second))
	return o
}

func clientOptions(s reach.Server) cli.Options {
	return cli.Options{Addr: s.Addr, User: s.User, Password: s.Password, DB: s.DB, TLS: s.TLS, NodeTLS: s.NodeTLS}
}

func (f *cliFlags) output() cli.Output {
	switch {
	case f.json:
		return cli.JSON
	case f.quotedJSON:
		return cli.QuotedJSON
	case f.csv:
		return cli.CSV
	case f.raw, !f.formatted && !isTerminal(os.Stdout):
		return cli.Bare
	}
	return cli.ForPeople
}
