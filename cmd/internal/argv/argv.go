// Package argv removes passwords from the command line that ps shows, and quotes the words of printed commands.
//
// A password given as an argument is still visible from exec until Hide runs. Files and environment variables have no
// such gap.
package argv

import (
	"os"
	"regexp"
	"strings"
	"unsafe"
)

// Hide overwrites the passwords in /proc/self/cmdline. os.Args keeps its values. It must be called before anything else
// reads or replaces os.Args.
func Hide() {
	args := os.Args[1:]
	for i, shown := range masked(args) {
		// The strings in os.Args point directly at the memory behind /proc/self/cmdline. Give os.Args
		// a copy, then overwrite the original in place.
		if original := args[i]; shown != original {
			args[i] = strings.Clone(original)
			copy(unsafe.Slice(unsafe.StringData(original), len(original)), shown)
		}
	}
}

// These patterns match the part of a command-line argument that introduces a secret. The secret
// follows the match, in the same argument or in the next.
var (
	// secretName matches a directive, long flag or command word (such as AUTH) that is followed by a
	// secret. The secret may span several arguments.
	secretName = regexp.MustCompile(`(?i)^(--sentinel\s+)?(--user|--\w+\.user|--uri|setuser|auth2?|[\w.-]*(pass|password|masterauth|primaryauth))([=\s]|$)`)
	// secretLetter matches the short flags -a (password) and -u (URI), even when combined with flags
	// that take no value, as in -3a.
	secretLetter = regexp.MustCompile(`^-[23ceqx]*[au]`)
	// uriLogin matches an address with a login.
	uriLogin = regexp.MustCompile(`(redis|valkey)s?://.*@`)
)

// masked returns the arguments with an asterisk for each byte that may belong to a password. It masks too much rather
// than too little.
func masked(args []string) []string {
	shown := make([]string, len(args))
	var isValue, inValue bool // isValue: this argument starts a secret; inValue: it may continue a secret
	for i, arg := range args {
		name, letter := secretName.FindString(arg), secretLetter.FindString(arg)
		inValue = inValue && (isValue || !strings.HasPrefix(arg, "--"))
		visible := arg
		switch {
		case isValue || inValue || uriLogin.MatchString(arg):
			visible = ""
		case name+letter != "":
			visible = name + letter
		default: // a token is known by its prefix, because --join also takes addresses
			visible, _, _ = strings.Cut(arg, "hf1_")
		}
		shown[i] = visible + strings.Repeat("*", len(arg)-len(visible))
		isValue = arg != "" && arg == name+letter
		inValue = inValue || name != ""
	}
	return shown
}
