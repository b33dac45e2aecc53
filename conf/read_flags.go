package conf

import (
	"errors"
	"strings"
)

var errNoGroup = errors.New("belongs to one group; write --monitor.NAME.option value")

// SplitFlags splits the arguments of a subcommand into the file, "" if none is named, and the
// flags.
func SplitFlags(args []string) (file string, flags []string) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "--") {
		return args[0], args[1:]
	}
	return "", args
}

// flags parses command-line arguments. Each "--name value" option is treated like the line "name
// value" in redis.conf.
func (r *reader) flags(args []string) {
	for _, option := range splitOptions(args) {
		if len(option) == 0 || option[0] == "" {
			r.problems.add(Place{}, "", unknown(r.part, "--"))
			continue
		}
		r.flag(option[0], option[1:])
	}
}

// splitOptions splits arguments into options, each a name and its values, as redis-server does (server.c,
// main). "--name" starts an option. The next argument is always its value, and so are further ones up to the
// next "--". Name and value may be one argument, here also as --name=value. A bare --save has an empty value,
// and a bare --sentinel has none.
func splitOptions(args []string) (options [][]string) {
	mayBegin := true
	for i, arg := range args {
		name, begins := strings.CutPrefix(arg, "--")
		if !begins || !mayBegin {
			if len(options) == 0 {
				options = append(options, nil)
			}
			options[len(options)-1] = append(options[len(options)-1], arg)
			mayBegin = true
			continue
		}
		words, ok := SplitArgs(name)
		if key, value, joined := strings.Cut(name, "="); joined && isName(key) {
			words = []string{key, value}
		} else if !ok {
			words = []string{name}
		}
		bare := i+1 == len(args) || strings.HasPrefix(args[i+1], "--")
		if bare && len(words) == 1 && strings.EqualFold(words[0], "save") {
			words = append(words, "")
		}
		options = append(options, words)
		mayBegin = len(words) != 1 || bare && isSentinelMode(words)
	}
	return options
}

// flag records one command-line option as a setting. In --monitor.NAME.option, the group's NAME keeps
// its case and may contain dots, so the option is the part after the last dot.
func (r *reader) flag(key string, values []string) {
	if len(key) < len(monitorPrefix) || !strings.EqualFold(key[:len(monitorPrefix)], monitorPrefix) {
		r.directive(Place{}, onCommandLine, strings.ToLower(key), values)
		return
	}
	name, option := key[len(monitorPrefix):], ""
	if dot := strings.LastIndexByte(name, '.'); dot > 0 && !strings.Contains(name, "=") {
		name, option = name[:dot], strings.ToLower(name[dot+1:])
	}
	if option == "" {
		r.problems.add(Place{}, "--"+withoutSecret(key), errNoGroup)
		return
	}
	r.settings = append(r.settings, setting{
		syntax: onCommandLine, key: monitorPrefix + option, monitor: name, words: values,
	})
}
