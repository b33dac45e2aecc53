package sites

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/argv"
	"holdfast/conf"
)

// difference is a user or setting that the standby lacks, or has in another form.
type difference struct {
	command []string // copies it; nil if no command should
	note    string   // holds no text from the source, because it is printed unquoted
}

// ofSite matches the group's settings that suit one site or one kind of server, and are not worth copying.
var ofSite = regexp.MustCompile(`^(backup-|min-replicas-|active-?defrag|lazyfree-)`)

// sayDifferences prints lines for a shell that copy the source's users and settings.
func sayDifferences(ctx context.Context, p *Pair, s *source, cli []string) {
	compare := func(subject string, differ func(source, own resp.Value) []difference, query ...string) {
		theirs, sourceErr := s.Do(ctx, query...)
		ours, err := p.Own.Do(ctx, query...)
		if err = cmp.Or(sourceErr, err); err != nil {
			p.say("\nThe %s could not be compared: %v", subject, err)
			return
		}
		if all := differ(theirs, ours); len(all) > 0 {
			p.say("\nThese %s differ. To copy them, run on a machine of this group:", subject)
			for _, d := range all {
				p.say("  %s", d.line(cli))
			}
		}
	}
	compare("users", differentUsers, "ACL", "LIST")
	compare("settings", differentSettings, "CONFIG", "GET", "*")
}

func (d difference) line(cli []string) string {
	if d.command == nil {
		return "# " + d.note
	}
	words := slices.Concat(cli, d.command)
	for i, word := range words {
		words[i] = argv.Quote(word)
	}
	return strings.Join(words, " ") + "  # " + d.note
}

func differentSettings(source, own resp.Value) (all []difference) {
	theirs, ours := source.Pairs(), own.Pairs()
	for _, d := range conf.Directives(conf.Node) {
		value, known := theirs[d.Name]
		switch here := ours[d.Name].Text; {
		case !known || value.Text == here:
		case d.Name == "databases":
			all = append(all, difference{note: "databases is " + here + " here; changing it needs a restart, and a write beyond it stops the standby"})
		case d.OfGroup && d.Inert == "" && !ofSite.MatchString(d.Name):
			all = append(all, difference{[]string{"config", "set", d.Name, value.Text}, "here: " + argv.Quote(here)})
		}
	}
	return all
}

// differentUsers compares two replies to ACL LIST, which has only the hashes of passwords.
func differentUsers(source, own resp.Value) (all []difference) {
	ours := map[string][]string{}
	for _, line := range own.Strings() {
		name, rules := parseUser(line)
		ours[name] = rules
	}
	for _, line := range source.Strings() {
		name, rules := parseUser(line)
		command := append([]string{"acl", "setuser", name, "reset"}, rules...)
		switch here := ours[name]; {
		case slices.Equal(rules, here) || strings.HasPrefix(name, wayBack):
		case name == acl.DefaultName:
			all = append(all, differentDefault(rules, here)...)
		case here == nil:
			all = append(all, difference{command, "missing here"})
		default:
			all = append(all, difference{command, "different here"})
		}
	}
	return all
}

// differentDefault only ever adds passwords. The source's rules could open the group, or lock out its clients.
func differentDefault(source, own []string) (all []difference) {
	isLogin := func(rule string) bool { return rule == "nopass" || strings.HasPrefix(rule, "#") }
	rights := func(rules []string) []string { return slices.DeleteFunc(slices.Clone(rules), isLogin) }
	if !slices.Equal(rights(source), rights(own)) {
		return []difference{{note: "the default user has other permissions at the source, so its password is not copied: compare ACL LIST"}}
	}
	for _, rule := range source {
		switch {
		case !isLogin(rule) || slices.Contains(own, rule):
		case rule == "nopass":
			all = append(all, difference{note: "the default user needs no password at the source, but does here: give it to the clients"})
		case slices.Contains(own, "nopass"):
			return []difference{{note: "the default user has a password at the source, but none here: set password-file"}}
		default:
			all = append(all, difference{[]string{"acl", "setuser", acl.DefaultName, rule}, "adds its password at the source"})
		}
	}
	return all
}

// parseUser splits a line of ACL LIST. It rewrites the rules as a node would, because each version words them differently.
func parseUser(line string) (name string, rules []string) {
	name, text, _ := strings.Cut(strings.TrimPrefix(line, "user "), " ")
	if u, err := acl.NewUsers().Set("user", acl.SplitRules("reset "+text)); err == nil {
		text = u.Rules()
	}
	return name, slices.DeleteFunc(acl.SplitRules(text), func(rule string) bool { return rule == "sanitize-payload" })
}
