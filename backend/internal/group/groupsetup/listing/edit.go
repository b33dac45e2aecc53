package listing

import (
	"maps"
	"slices"
)

// Edit is a change of one user in one node's files. Before is "" for a new line, and After for a deleted one.
type Edit struct{ Name, Before, After string }

// Edits returns the differences between two listings of a node, by name. A node's first listing has none.
func Edits(before, after Users) (all []Edit) {
	if len(before) == 0 || len(after) == 0 || before.Equal(after) {
		return nil
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !Same(before[name], after[name]) {
			all = append(all, Edit{name, before[name], after[name]})
		}
	}
	return all
}

// ApplyRights returns rules with the rights that the edit has changed. A deleted line changes none.
func (e Edit) ApplyRights(rules string) string { return e.apply(rules, false) }

// ReplaceRights is like ApplyRights, but replaces each changed part, such as the commands, as a whole.
func (e Edit) ReplaceRights(rules string) string { return e.apply(rules, true) }

func (e Edit) apply(rules string, whole bool) string {
	if e.After == "" {
		return rules
	}
	l, before := parse(rules), parse(e.Before)
	for part, text := range parse(e.After).rights {
		if changed := text != before.rights[part]; changed && whole || e.Before == "" || rules == "" {
			l.rights[part] = text
		} else if changed {
			l.rights[part] = mergePart(part, l.rights[part], before.rights[part], text)
		}
	}
	return WithRights(rules, l.String())
}

// ApplyPasswords returns rules with the passwords that the edit has added, and without those that no file has. If rules
// already agree with the edit, they stay as they are.
func (e Edit) ApplyPasswords(rules string, files Files) string {
	l, before, listed := parse(rules), parse(e.Before).passwords, files.passwords(e.Name, false)
	added := without(without(parse(e.After).passwords, before), l.passwords)
	unlisted := without(l.passwords, listed)
	if len(added) == 0 && len(without(unlisted, before)) == len(unlisted) {
		return rules
	}
	l.passwords = append(without(l.passwords, unlisted), added...)
	return l.String()
}

// Lingers reports whether a user with these rules still has a line or a password that the edit has deleted.
func (e Edit) Lingers(rules string) bool {
	deleted := without(parse(e.Before).passwords, parse(e.After).passwords)
	return e.After == "" && rules != "" || len(without(deleted, parse(rules).passwords)) < len(deleted)
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}
