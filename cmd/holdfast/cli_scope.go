package main

import (
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"holdfast/cmd/internal/argv"
	"holdfast/cmd/internal/printable"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/restore"
)

// restoreTimeout is how long a restore waits for a reply, unless a flag says otherwise.
const restoreTimeout = 30 * time.Second

// restoreFlags say what a restore into a server covers, and what happens to the keys that are there.
type restoreFlags struct {
	pattern                    string
	replace, keepExisting      bool
	users, functions, settings bool
	dryRun                     bool
}

// register adds the flags to s. Each description begins with prefix.
func (f *restoreFlags) register(s *pflag.FlagSet, prefix string) {
	s.StringVar(&f.pattern, "pattern", "", prefix+"only keys that match this pattern")
	s.BoolVar(&f.replace, "replace", false, prefix+"first delete the server's keys: all, or those of --db and --pattern")
	s.BoolVar(&f.keepExisting, "keep-existing", false, prefix+"restore only the keys that the server lacks")
	s.BoolVar(&f.users, "users", false, prefix+"also restore the ACL users")
	s.BoolVar(&f.functions, "functions", false, prefix+"also restore the functions, and the scripts of SCRIPT LOAD")
	s.BoolVar(&f.settings, "settings", false, prefix+"also restore the settings that CONFIG SET gave the group")
	s.BoolVar(&f.dryRun, "dry-run", false, prefix+"verify, say what would be deleted and restored, and change nothing")
}

func (f *restoreFlags) risk() reach.Risk {
	if f.replace {
		return reach.Overwrites
	}
	return reach.Fills
}

// options converts the flags to the options of a restore into server. The caller sets Resume.
func (f *restoreFlags) options(flags *pflag.FlagSet, server reach.Server) (restore.Options, error) {
	o := restore.Options{
		Server: clientOptions(server), Scope: restore.Scope{OneDB: server.NamesDB, DB: server.DB, Pattern: f.pattern},
		Replace: f.replace, KeepExisting: f.keepExisting, Users: f.users, Functions: f.functions, Settings: f.settings,
		DryRun: f.dryRun, Timeout: restoreTimeout, Out: printable.Writer(os.Stdout), Progress: os.Stderr,
	}
	if flags.Changed("pattern") && f.pattern == "" { // probably an unset shell variable
		return o, errors.New("--pattern is empty: give a pattern, or leave the flag out to restore all keys. Nothing was changed")
	}
	return o, o.Validate()
}

// serverFlagNames returns the names of the flags of reach.Flags and restoreFlags.
func serverFlagNames() (names []string) {
	var s pflag.FlagSet
	new(reach.Flags).RegisterRedisCLI(&s)
	new(restoreFlags).register(&s, "")
	s.VisitAll(func(flag *pflag.Flag) { names = append(names, flag.Name) })
	return names
}

// resumeCommand returns the shell command that finishes an interrupted restore: words, and then the flags
// that were given, except the omitted ones. It leaves out passwords.
func resumeCommand(flags *pflag.FlagSet, words []string, omitted ...string) string {
	words = slices.Clone(words)
	flags.Visit(func(flag *pflag.Flag) {
		if flag.Name != "dry-run" && !slices.Contains(omitted, flag.Name) {
			words = append(words, flagWords(flag)...)
		}
	})
	if !slices.Contains(words, "--replace") && !slices.Contains(words, "--keep-existing") {
		words = append(words, "--keep-existing") // the scope was empty, so whatever it holds by then is restored or newer
	}
	for i, word := range words {
		words[i] = argv.Quote(word)
	}
	return strings.Join(words, " ")
}

// flagWords returns the arguments that give a flag its value, without a password.
func flagWords(flag *pflag.Flag) (words []string) {
	name, value := "--"+flag.Name, flag.Value.String()
	switch list, repeated := flag.Value.(pflag.SliceValue); {
	case repeated:
		for _, value := range list.GetSlice() {
			words = append(words, name, value)
		}
		return words
	case flag.Name == "password" || flag.Name == "pass":
		return nil
	case strings.Contains(value, "://") && (flag.Name == "uri" || flag.Name == "host"):
		return uriWords(name, value)
	case flag.NoOptDefVal == "":
		return []string{name, value}
	case value == flag.NoOptDefVal:
		return []string{name}
	}
	return []string{name + "=" + value}
}

func uriWords(flag, uri string) (words []string) {
	u, err := url.Parse(uri)
	if err != nil {
		return nil
	}
	if _, named := u.User.Password(); named && u.User.Username() != "" {
		words = append(words, "--user", u.User.Username())
	}
	u.User, u.RawQuery, u.Fragment = nil, "", ""
	return append(words, flag, u.String())
}
