package supervise

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/conf"
)

// Flag is a flag of `holdfast serve` or `holdfast up`.
type Flag struct{ Key, Value string }

// ReadFlags parses --key value and --key=value. A list of addresses may continue in further arguments and in
// further flags, and is returned as one Flag. hosts names the command's own such lists. The warnings are about
// flags that a later one overrides.
func ReadFlags(args []string, hosts ...string) (flags []Flag, warnings []string, _ error) {
	for len(args) > 0 {
		f, rest, err := nextFlag(args)
		if err != nil {
			return nil, nil, err
		}
		d := &conf.Directive{}
		if targets, _ := Route(f.Key, func(Target) error { return nil }); slices.Contains(hosts, f.Key) {
			d.Type = conf.List
		} else if len(targets) > 0 {
			d = targets[0].Directive
		}
		for args = rest; d.Type.ListsAddresses() && len(args) > 0 && !strings.HasPrefix(args[0], "--") && !strings.HasSuffix(args[0], ".toml"); args = args[1:] {
			f.Value += " " + args[0]
		}
		i := slices.IndexFunc(flags, func(earlier Flag) bool {
			_, directive := kindsOf(earlier.Key)
			return earlier.Key == f.Key || directive == f.Key && !d.Extends() && f.Key != "admin"
		})
		switch {
		case i < 0 || d.Has(conf.Repeated) && d.Type != conf.Save:
			flags = append(flags, f)
			continue
		case f.Value != "" && d.Type == conf.Save:
			f.Value = strings.TrimSpace(flags[i].Value + " " + f.Value)
		case f.Value != "" && d.Extends():
			f.Value = strings.Join(conf.SplitAddresses(flags[i].Value, f.Value), " ")
		case f.Value != flags[i].Value:
			warnings = append(warnings, fmt.Sprintf("--%s is ignored, because a later --%s overrides it: give it only once", flags[i].Key, f.Key))
		}
		flags = append(slices.Delete(flags, i, i+1), f)
	}
	return flags, warnings, nil
}

func nextFlag(args []string) (_ Flag, rest []string, _ error) {
	key, ok := strings.CutPrefix(args[0], "--")
	if !ok || key == "" {
		return Flag{}, nil, fmt.Errorf("%q is not a flag; write --key value", args[0])
	}
	if key, value, ok := strings.Cut(key, "="); ok {
		return Flag{strings.ToLower(key), value}, args[1:], nil
	}
	if len(args) == 1 {
		return Flag{}, nil, fmt.Errorf("--%s needs a value", key)
	}
	return Flag{strings.ToLower(key), args[1]}, args[2:], nil
}
