package scripts

import (
	"maps"
	"slices"

	"holdfast/backend/resp"
)

// Library is a library of functions, as loaded with FUNCTION LOAD.
type Library struct {
	Code      string
	Functions []string
}

// Libraries holds the libraries of one server by name.
type Libraries map[string]Library

// ParseLibraries reads a reply to FUNCTION LIST WITHCODE.
func ParseLibraries(reply resp.Value) Libraries {
	all := Libraries{}
	for _, v := range reply.Elems {
		fields := v.Pairs()
		lib := Library{Code: fields["library_code"].Text}
		for _, f := range fields["functions"].Elems {
			lib.Functions = append(lib.Functions, f.Pairs()["name"].Text)
		}
		all[fields["library_name"].Text] = lib
	}
	return all
}

// CommandsToMatch returns the commands that give a server with the libraries l those of the models. It leaves a
// library alone if the models disagree on it, because a change is then under way. A model without any library
// counts only if all are empty, since it may have lost them in a restart. A library that the models lack is
// deleted only if they once had it, since l may be its only copy.
func (l Libraries) CommandsToMatch(models []Libraries, onceHad func(name string) bool) (commands [][]string) {
	if len(models) == 0 {
		return nil
	}
	models = slices.DeleteFunc(slices.Clone(models), func(m Libraries) bool { return len(m) == 0 })
	agreeOn := func(name, code string) bool {
		return !slices.ContainsFunc(models, func(m Libraries) bool { return m[name].Code != code })
	}
	for _, name := range slices.Sorted(maps.Keys(l)) { // first, because another library may need the names of its functions
		if agreeOn(name, "") && onceHad(name) {
			commands = append(commands, []string{"FUNCTION", "DELETE", name})
		}
	}
	if len(models) == 0 {
		return commands
	}
	for _, name := range slices.Sorted(maps.Keys(models[0])) {
		if code := models[0][name].Code; code != l[name].Code && agreeOn(name, code) {
			commands = append(commands, []string{"FUNCTION", "LOAD", "REPLACE", code})
		}
	}
	return commands
}
