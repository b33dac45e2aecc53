package listing

import (
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
)

// merge carries an edit of an outdated line over to the rights in force. Its fields are the rules of one part.
type merge struct{ current, before, after []string }

// mergePart returns the current text of a part, with what has changed from before to after.
func mergePart(part int, current, before, after string) string {
	if current == before || current == after || part < keys {
		return after
	}
	m := merge{rulesIn(part, current), rulesIn(part, before), rulesIn(part, after)}
	var rules []string
	if part == commands {
		rules = m.commands()
	} else {
		rules = m.grants()
	}
	user, err := acl.NewUsers().Set("merged", rules) // for the spelling of ACL LIST
	if err != nil {
		return current // only a later release knows one of the rules
	}
	return parse(user.Rules()).rights[part]
}

func rulesIn(part int, text string) []string {
	if part == selectors && text != "" {
		return strings.Split(strings.ReplaceAll(text, " (", "\n("), "\n")
	}
	return without(acl.SplitRules(text), []string{"resetchannels"})
}

// grants merges patterns or selectors. No rule can subtract from another, so if the edit removes one that is no longer
// in force, it removes those that have taken its place.
func (m merge) grants() []string {
	removed := without(m.before, m.after)
	outdated := without(removed, m.current)
	rules := slices.DeleteFunc(without(m.current, removed), func(rule string) bool {
		return !slices.Contains(m.after, rule) && slices.ContainsFunc(outdated, func(old string) bool { return overlap(old, rule) })
	})
	dropped := without(m.current, rules)
	for _, rule := range without(m.after, rules) {
		if !slices.Contains(m.before, rule) || slices.ContainsFunc(dropped, func(wide string) bool { return covers(wide, rule) }) {
			rules = append(rules, rule)
		}
	}
	if i := slices.IndexFunc(rules, func(rule string) bool { return rule == "~*" || rule == "&*" }); i >= 0 {
		return rules[i : i+1]
	}
	if sameSet(rules, m.after) {
		return m.after
	}
	return rules
}

func sameSet(a, b []string) bool { return len(without(a, b))+len(without(b, a)) == 0 }

// covers reports whether one pattern plainly includes another.
func covers(wide, narrow string) bool {
	prefix, open := strings.CutSuffix(wide, "*")
	return wide == narrow || open && strings.HasPrefix(narrow, prefix)
}

// overlap reports whether one pattern covers the other, for any access. Any two selectors may overlap.
func overlap(a, b string) bool {
	a, b = strings.TrimLeft(a, "%RW"), strings.TrimLeft(b, "%RW")
	return a[0] == '(' || covers(a, b) || covers(b, a)
}

// commands merges rules for commands, which begin with +@all or -@all. Rules that the edit has appended apply as in
// ACL SETUSER. Any other edit changes exactly those commands that it changes in its line.
func (m merge) commands() []string {
	var rules []string
	if n := len(m.before); len(m.after) > n && slices.Equal(m.after[:n], m.before) {
		rules = slices.Concat(m.current, m.after[n:])
	} else {
		rules = slices.Concat(without(m.current, without(m.before, m.after)), without(m.after, m.before))
		for _, c := range nodeCommands() {
			want := allows(m.after, c)
			if want == allows(m.before, c) {
				want = allows(m.current, c)
			}
			if want != allows(rules, c) {
				rules = append(rules, map[bool]string{true: "+", false: "-"}[want]+c.Full)
			}
		}
	}
	for _, known := range [][]string{m.after, m.current} {
		if sameCommands(rules, known) {
			return known
		}
	}
	return rules
}

// allows reports whether the rules allow a command with any arguments.
func allows(rules []string, c *command.Command) bool {
	for _, rule := range slices.Backward(rules) {
		if includes(rule, c) || c.Parent != nil && includes(rule, c.Parent) {
			return rule[0] == '+'
		}
	}
	return false
}

func includes(rule string, c *command.Command) bool {
	if category, ok := strings.CutPrefix(rule[1:], "@"); ok {
		return category == "all" || rule != acl.ProxyRule && c.In(command.Category(category))
	}
	return rule[1:] == c.Full
}

// sameCommands reports whether two lists of rules allow the same.
func sameCommands(a, b []string) bool {
	limitsArguments := func(rule string) bool {
		return rule == acl.ProxyRule || rule[1] != '@' && command.Named(rule[1:]) == nil
	}
	return !slices.ContainsFunc(slices.Concat(without(a, b), without(b, a)), limitsArguments) &&
		!slices.ContainsFunc(nodeCommands(), func(c *command.Command) bool { return allows(a, c) != allows(b, c) })
}

// nodeCommands returns each command of a node, followed by its subcommands.
func nodeCommands() (all []*command.Command) {
	for _, c := range command.All {
		all = append(append(all, c), c.Subs...)
	}
	return all
}
