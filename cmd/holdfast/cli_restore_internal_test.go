package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func parseCLI(t *testing.T, args ...string) (*cliFlags, *pflag.FlagSet) {
	t.Helper()
	f, flags := new(cliFlags), new(pflag.FlagSet)
	f.register(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return f, flags
}

func TestRestoreRefusesWhatItWouldIgnore(t *testing.T) {
	server := startFake(t, "127.0.0.1:0", nil)
	for args, want := range map[string]string{
		"--type hash": "--type", "--functions-rdb before.rdb": "--functions-rdb", "-x": "-x", "order:1": `"order:1"`, "--restore=": "needs the name",
		"--pattern=": "is empty", "--keep-existing": "only one", "-p 1": "port is given twice", "-u redis:///1 -n 2": "database is given twice",
		"-u redis://?db=2": "not understood", "--pipe --dry-run": "applies only to --restore",
	} {
		if o := server.observe(t, "cli -h "+server.addr+" --restore backup.rdb --replace "+args); o.status != 1 || o.requests != "" || !strings.Contains(o.errs, want) {
			t.Errorf("%s: %+v, want %q", args, o, want)
		}
	}
}

func TestRestoreRefusesARepeatedSelection(t *testing.T) {
	server := startFake(t, "127.0.0.1:0", nil)
	for _, command := range []string{"cli --restore backup.rdb", "backup restore backup.rdb"} {
		for args, refused := range map[string]bool{
			"--pattern a --pattern b": true, "--pattern=a --replace --pattern=b --pattern=a": true, "-n 1 --db 2 --keep-existing": true,
			"--pattern a --pattern a": false,
		} {
			o := server.observe(t, command+" -h "+server.addr+" "+args)
			if got := o.status == 1 && o.requests == "" && strings.Contains(o.errs, "one restore for each"); got != refused {
				t.Errorf("%s %s: %+v", command, args, o)
			}
		}
	}
}

func TestDatabaseIsAScopeOnlyIfItIsNamed(t *testing.T) {
	for args, want := range map[string]bool{"": false, "-u redis://h/": false, "-n 0": true, "--db 2": true, "-u redis://h/0": true} {
		f, _ := parseCLI(t, strings.Fields(args)...)
		if s, err := f.server.Server(t.Context()); err != nil || s.NamesDB != want {
			t.Errorf("%q: %v, want %v", args, err, want)
		}
	}
}

func TestResumeCommand(t *testing.T) {
	for args, want := range map[string]string{
		"--restore a.rdb": "--restore a.rdb --keep-existing",
		"--replace --dry-run -n 0 --pattern it's:*":   `--replace --db 0 --pattern 'it'\''s:*'`,
		"--replace -a secret --functions=false":       "--replace --functions=false",
		"--replace --pass secret --user ops":          "--replace --user ops",
		"--replace -u redis://ops:secret@host:6380/2": "--replace --user ops --uri redis://host:6380/2",
		"--replace -h rediss://secret@host":           "--replace --host rediss://host",
		"--replace -u rediss://secret@host":           "--replace --uri rediss://host",
	} {
		_, flags := parseCLI(t, strings.Fields(args)...)
		if got := resumeCommand(flags, []string{"holdfast", "cli"}); got != "holdfast cli "+want {
			t.Errorf("%s: %s, want %s", args, got, want)
		}
	}
}
