package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"holdfast/cmd/internal/cli"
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
	check := func(args ...string) error {
		t.Helper()
		f, flags := parseCLI(t, append([]string{"--restore", "backup.rdb", "--replace"}, args...)...)
		if err := f.checkRestore(flags, flags.Args()); err != nil {
			return err
		}
		_, err := f.scope.options(flags, cli.Options{}, false)
		return err
	}
	for args, want := range map[string]string{
		"--type hash": "--type", "--rdb before.rdb": "--rdb", "-x": "-x", "order:1": `"order:1"`, "--restore=": "needs the name",
		"--pattern=": "is empty", "--keep-existing": "only one",
	} {
		if err := check(strings.Fields(args)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
	allowed := slices.Concat(modeFlags, serverFlagNames())
	cliCommand().Flags().VisitAll(func(flag *pflag.Flag) {
		if err := check("--" + flag.Name + "=1"); flag.Name != "keep-existing" && (err == nil) != slices.Contains(allowed, flag.Name) {
			t.Errorf("--%s: %v", flag.Name, err)
		}
	})
	if f, flags := parseCLI(t, "--dry-run", "flushall"); f.checkRestore(flags, flags.Args()) == nil {
		t.Error("--dry-run is accepted with a command")
	}
}

func TestDatabaseIsAScopeOnlyIfItIsNamed(t *testing.T) {
	for args, want := range map[string]bool{"": false, "-u redis://h/": false, "-n 0": true, "--db 2": true, "-u redis://h/0": true} {
		if f, flags := parseCLI(t, strings.Fields(args)...); f.namesDatabase(flags) != want {
			t.Errorf("%q: want %v", args, want)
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
		"--replace -u rediss://secret@host":           "--replace --uri rediss://host",
	} {
		_, flags := parseCLI(t, strings.Fields(args)...)
		if got := resumeCommand(flags, []string{"holdfast", "cli"}); got != "holdfast cli "+want {
			t.Errorf("%s: %s, want %s", args, got, want)
		}
	}
}
