package main

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// restoreFlags lists the flags that may accompany --restore. A restore deletes keys, so it must not ignore
// a flag with which the user meant to limit it. New flags are refused until they are listed here.
var restoreFlags = []string{
	"restore", "replace", "pipe-timeout", "exit-code", "cluster",
	"host", "port", "socket", "uri", "resp2", "resp3",
	"user", "password", "pass", "password-file", "askpass", "no-auth-warning",
	"tls", "sni", "cacert", "cacertdir", "insecure", "cert", "key",
}

// checkRestore returns an error if --restore is given with anything that it would ignore.
func (f *cliFlags) checkRestore(flags *pflag.FlagSet, args []string) error {
	if !flags.Changed("restore") {
		return nil
	}
	if f.restore == "" {
		return errors.New("--restore needs the name of a snapshot file, or - for standard input")
	}
	var ignored []string
	flags.Visit(func(flag *pflag.Flag) {
		switch {
		case slices.Contains(restoreFlags, flag.Name):
		case flag.Shorthand != "":
			ignored = append(ignored, fmt.Sprintf("-%s (--%s)", flag.Shorthand, flag.Name))
		default:
			ignored = append(ignored, "--"+flag.Name)
		}
	})
	if u, err := url.Parse(f.uri); err == nil && strings.Trim(u.Path, "/") != "" {
		ignored = append(ignored, "a database in the URI")
	}
	if len(args) > 0 {
		ignored = append(ignored, fmt.Sprintf("the argument %q", args[0]))
	}
	if len(ignored) == 0 {
		return nil
	}
	return fmt.Errorf("--restore cannot be combined with %s: it loads all keys of all databases. "+
		"To recover only some keys, restore into a separate node and copy them with MIGRATE. Nothing was changed", strings.Join(ignored, ", "))
}
