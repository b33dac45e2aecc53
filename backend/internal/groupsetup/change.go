package groupsetup

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"holdfast/backend/resp"
)

// Kind is the type of a Change, such as a changed setting, a changed user or a cached script.
type Kind string

// The kinds of change. Setting and User changes have a Name and a Text; Loaded and Evaluated changes
// have only a Text.
const (
	Setting   Kind = "setting"   // a directive and its value, as CONFIG GET shows it
	User      Kind = "user"      // a user and its rules, as ACL LIST shows them; without rules the user is deleted
	Loaded    Kind = "loaded"    // a script cached by SCRIPT LOAD
	Evaluated Kind = "evaluated" // a script cached by EVAL
	Flush     Kind = "flush"     // SCRIPT FLUSH
	Whole     Kind = "whole"     // the changes that follow replace all replicated scripts, users and settings
)

// Kinds of change that make each node save its ACL or configuration file. The change's Name is a
// serial number that increases with each save.
const (
	SavedUsers  Kind = "saved-users"  // ACL SAVE or ACL LOAD; Text holds the content of the ACL file
	SavedConfig Kind = "saved-config" // CONFIG REWRITE
)

// Key names a user or a setting.
type Key struct {
	Kind Kind
	Name string
}

// Change is one replicated change to the scripts, users or settings.
type Change struct {
	Key
	Text string
}

// AppendTo appends the change to b, as an array in RESP.
func (c Change) AppendTo(b []byte) []byte {
	return resp.AppendCommand(b, string(c.Kind), c.Name, c.Text)
}

// Parse reads the content of an hf:setup record or of a snapshot's header: a group's ID, and its changes.
func Parse(content []byte) (group string, changes []Change, err error) {
	id, text, _ := bytes.Cut(content, []byte(":"))
	changes, err = parseChanges(text)
	return string(id), changes, err
}

// parseChanges reads what AppendTo has written.
func parseChanges(b []byte) (all []Change, err error) {
	var parser resp.Requests
	for len(b) > 0 {
		words, size, err := parser.Next(b)
		if err != nil || size == 0 || len(words) < 3 {
			return nil, fmt.Errorf("cannot parse a replicated change of scripts, users or settings: its last %d bytes are damaged", len(b)) // omit the bytes, which may contain secrets
		}
		all = append(all, Change{Key{Kind(words[0]), string(words[1])}, string(words[2])})
		b = b[size:]
	}
	return all, nil
}

// valueTable holds the users and settings whose values are replicated to all nodes of a group.
type valueTable map[Key]*value

type value struct {
	text string // the replicated value, which all nodes of the group use
	own  string // the node's local value, restored if the group's value is removed
	void bool   // marked for removal by valueTable.Void; valueTable.Put clears the mark
}

// Put records the replicated value of a user or setting, and reports whether it changed. The argument
// "own" is the node's local value, which is saved so that it can be restored later. When c deletes a
// user that has no local definition, Put removes the map entry. Otherwise applications that create a
// user for every task would grow the map without limit.
func (s valueTable) Put(c Change, own string) (changed bool) {
	v := s[c.Key]
	if v == nil {
		v = &value{own: own}
		changed = own != "" || c.Kind != User
	}
	changed = changed || v.text != c.Text
	v.text, v.void = c.Text, false
	if s[c.Key] = v; c.Kind == User && v.text == "" && v.own == "" {
		delete(s, c.Key)
	}
	return changed
}

// SetOwn updates the node's local value of user or setting k, after it has changed in the node's
// files. It returns false if k has no replicated value.
func (s valueTable) SetOwn(k Key, own string) bool {
	v := s[k]
	if v != nil {
		v.own = own
	}
	return v != nil
}

// Void marks all replicated users and settings for removal. Put clears an entry's mark, and Voided
// later removes the entries that are still marked.
func (s valueTable) Void() {
	for _, v := range s {
		v.void = true
	}
}

// Voided removes the replicated users and settings that Void has marked. For each, it returns the
// value from the node's own configuration, for the caller to restore.
func (s valueTable) Voided() (own []Change) {
	for c := range s.All() {
		if v := s[c.Key]; v.void {
			own = append(own, Change{c.Key, v.own})
			delete(s, c.Key)
		}
	}
	return own
}

// All returns the values in the order of their keys.
func (s valueTable) All() iter.Seq[Change] {
	keys := slices.SortedFunc(maps.Keys(s), func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return func(yield func(Change) bool) {
		for _, k := range keys {
			if !yield(Change{k, s[k].text}) {
				return
			}
		}
	}
}
