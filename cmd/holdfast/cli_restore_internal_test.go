package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestRestoreRefusesWhatItWouldIgnore(t *testing.T) {
	check := func(args ...string) error {
		t.Helper()
		var f cliFlags
		flags := new(pflag.FlagSet)
		f.register(flags)
		if err := flags.Parse(append([]string{"--restore", "backup.rdb", "--replace"}, args...)); err != nil {
			t.Fatal(err)
		}
		return f.checkRestore(flags, flags.Args())
	}
	for args, want := range map[string]string{
		"--pattern order:*": "--pattern", "-n 2": "-n", "-n 0": "-n", "-u redis://host/2": "database in the URI",
		"--type hash": "--type", "--rdb before.rdb": "--rdb", "-x": "-x", "order:1": `"order:1"`, "--restore=": "needs the name",
	} {
		if err := check(strings.Fields(args)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
	if err := check(strings.Fields("-u redis://u:p@host:1/ -3 --tls --password-file p --pipe-timeout 0")...); err != nil {
		t.Error(err)
	}
	cliCommand().Flags().VisitAll(func(flag *pflag.Flag) {
		if err := check("--" + flag.Name + "=1"); flag.Name != "uri" && (err == nil) != slices.Contains(restoreFlags, flag.Name) {
			t.Errorf("--%s: %v", flag.Name, err)
		}
	})
}
