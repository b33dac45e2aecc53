package operations

import (
	"maps"
	"slices"
	"strings"
)

// This file is a model of the rules under "Users in files" in docs/security.md. It shares no code with the product.

var (
	drawnUsers = []string{"alice", "bruno", "carla"}
	ruledUsers = append([]string{"default"}, drawnUsers...)
)

// accounts has the passwords and restrictions of each user, sorted and separated by spaces. The default user is absent while it has
// its initial rules, and the group's password is never listed.
type accounts map[string]string

// noPassword is the value in accounts of a user that exists without any password.
const noPassword = "-"

func joinPasswords(lists ...string) string {
	all := slices.Compact(slices.Sorted(strings.FieldsSeq(strings.Join(lists, " "))))
	if len(all) > 1 && all[0] == noPassword {
		all = all[1:]
	}
	return strings.Join(all, " ")
}

func hasPassword(list, password string) bool { return slices.Contains(strings.Fields(list), password) }

// userFiles is what the rule needs to know about a machine.
type userFiles struct {
	file      accounts // what the operator's file has now
	generated accounts // what CONFIG REWRITE has saved
	read      accounts // what the machine counts with
}

// heldUser is a user that the files do not decide.
type heldUser struct {
	passwords string // empty: deleted
	hadLine   bool   // a file has had the user since the last command
	doubtful  bool   // the group may have forgotten the deletion
}

type userRule struct {
	files []*userFiles
	held  map[string]*heldUser

	rights accounts        // the restrictions that the edits have led to
	unsure map[string]bool // the rights of these users may be those of any of their lines
}

func (r *userRule) inFiles(name string) string {
	var all, enabled string
	for _, f := range r.files {
		if all = joinPasswords(all, passwordsOf(f.read[name])); !hasPassword(f.read[name], isOff) {
			enabled = joinPasswords(enabled, passwordsOf(f.read[name]))
		}
	}
	switch {
	case all == "":
		return ""
	case enabled == "" || hasPassword(r.rights[name], isOff):
		return joinPasswords(all, r.rights[name])
	}
	return joinPasswords(enabled, r.rights[name])
}

// inForce is sentences 1 to 4.
func (r *userRule) inForce() accounts {
	all := accounts{}
	for _, name := range ruledUsers {
		if all[name] = r.inFiles(name); r.held[name] != nil {
			all[name] = r.held[name].passwords
		}
	}
	maps.DeleteFunc(all, func(_, passwords string) bool { return passwords == "" })
	return all
}

// commanded returns the users that a backup has.
func (r *userRule) commanded() accounts {
	all := r.inForce()
	maps.DeleteFunc(all, func(name, _ string) bool { return r.held[name] == nil })
	return all
}

// saved returns what ACL SAVE and CONFIG REWRITE write: a machine's own lines, with the changes of commands.
func (r *userRule) saved(f *userFiles) accounts {
	all := r.commanded()
	for name, passwords := range f.read {
		if r.held[name] == nil {
			all[name] = passwords
		}
	}
	return all
}

func (r *userRule) origin(name string) string {
	switch {
	case r.inForce()[name] == "":
		return ""
	case r.held[name] != nil:
		return "command"
	}
	return "file"
}

func (r *userRule) command(name, passwords string) {
	r.held[name] = &heldUser{passwords: passwords}
	if passwords != "" && !slices.ContainsFunc(r.files, func(f *userFiles) bool { return f.read[name] != passwords }) {
		r.release(name)
	}
	r.review()
}

// review forgets the deletion of a user that no file has, and notes which users have lines.
func (r *userRule) review() {
	for name, h := range r.held {
		if r.inFiles(name) != "" {
			h.hadLine = true
		} else if h.passwords == "" {
			delete(r.held, name)
		}
	}
}

// read is a start or a reload.
func (r *userRule) read(f *userFiles) {
	if len(f.file) > 0 {
		r.list(f, f.file)
		f.generated = nil
	} else {
		r.list(f, f.generated)
	}
	r.review()
}

// load is ACL LOAD, apart from what it writes to the files.
func (r *userRule) load(master *userFiles) {
	for _, name := range ruledUsers {
		switch h, line := r.held[name], master.file[name]; {
		case line == "" && name != "default":
			r.command(name, "")
		case h != nil && h.passwords != line:
			delete(r.held, name)
		}
		if r.held[name] == nil {
			r.rights[name] = rightsOf(master.file[name])
		}
	}
}

func (r *userRule) overrides(f *userFiles, name string) bool {
	return r.held[name] != nil && f.read[name] != "" && f.read[name] != r.held[name].passwords
}

// notices says for each kind of notice whether it has to name the user.
func (r *userRule) notices(name string) map[string]bool {
	h := r.held[name]
	differ := slices.ContainsFunc(r.files, func(f *userFiles) bool { return f.read[name] != r.files[0].read[name] })
	return map[string]bool{
		"users-differ": h == nil && differ,
		"not-in-force": h == nil && !differ && r.inFiles(name) != r.files[0].read[name] || slices.ContainsFunc(r.files, func(f *userFiles) bool { return r.overrides(f, name) }),
		"user-kept":    name != "default" && h != nil && h.passwords != "" && r.inFiles(name) == "" && h.hadLine,
	}
}
