package acl

import (
	"maps"
	"slices"
	"strings"

	"holdfast/backend/command"
)

// selector is one set of permissions. A command is allowed when one selector of
// the user allows all of it: the command, each of its keys, each of its channels.
type selector struct {
	commands    commandSet
	asProxy     commandSet // the commands that ProxyRule allows, in their limited forms
	future      bool       // the rules start from +@all instead of -@all
	rules       []string   // command rules that follow +@all or -@all, such as "+get" or "-@set", without duplicates
	firstArgs   map[int][]string
	keys        []keyPattern
	channels    []string
	allKeys     bool
	allChannels bool
}

// access is a set of key permissions: read, write or both.
type access uint8

const (
	mayRead access = 1 << iota
	mayWrite
)

type keyPattern struct {
	pattern string
	access  access
}

func (k keyPattern) String() string {
	switch k.access {
	case mayRead:
		return "%R~" + k.pattern
	case mayWrite:
		return "%W~" + k.pattern
	}
	return "~" + k.pattern
}

func newSelector(openChannels bool) selector {
	return selector{commands: newCommandSet(), asProxy: newCommandSet(), allChannels: openChannels}
}

func (s *selector) clone() selector {
	c := *s
	c.commands, c.asProxy = slices.Clone(s.commands), slices.Clone(s.asProxy)
	c.rules = slices.Clone(s.rules)
	c.keys = slices.Clone(s.keys)
	c.channels = slices.Clone(s.channels)
	c.firstArgs = maps.Clone(s.firstArgs)
	for id, words := range c.firstArgs {
		c.firstArgs[id] = slices.Clone(words)
	}
	return c
}

// allowAll and allowNone discard all earlier command rules.
func (s *selector) allowAll() { s.beginWith(true) }

func (s *selector) allowNone() { s.beginWith(false) }

func (s *selector) beginWith(all bool) {
	command.Each(func(c *command.Command) { s.commands.put(c.ID, all) })
	clear(s.asProxy)
	s.future, s.rules, s.firstArgs = all, nil, nil
}

// allow allows or forbids a command and its subcommands.
func (s *selector) allow(c *command.Command, yes bool) {
	s.commands.put(c.ID, yes)
	s.asProxy.put(c.ID, false)
	delete(s.firstArgs, c.ID)
	for _, sub := range c.Subs {
		s.commands.put(sub.ID, yes)
		s.asProxy.put(sub.ID, false)
	}
}

// allowFirst allows command c when its first argument is the given word, as in the rule +select|0.
func (s *selector) allowFirst(c *command.Command, word string) {
	if s.firstArgs == nil {
		s.firstArgs = make(map[int][]string)
	}
	same := func(known string) bool { return strings.EqualFold(known, word) }
	if !slices.ContainsFunc(s.firstArgs[c.ID], same) {
		s.firstArgs[c.ID] = append(s.firstArgs[c.ID], word)
	}
}

// note records a rule for a command or category. It removes the rules that this one supersedes: those for the
// same name and its subcommands.
func (s *selector) note(what string, yes bool) {
	what = strings.ToLower(what)
	s.rules = slices.DeleteFunc(s.rules, func(rule string) bool {
		if yes && what == ProxyRule[1:] { // it gives back less than its opposite has taken
			return rule == ProxyRule
		}
		rest, same := strings.CutPrefix(rule[1:], what)
		return same && (rest == "" || rest[0] == '|')
	})
	sign := "-"
	if yes {
		sign = "+"
	}
	s.rules = append(s.rules, sign+what)
}

// everything reports whether the selector allows all commands, keys and channels.
func (s *selector) everything() bool {
	all := s.allKeys && s.allChannels
	command.Each(func(c *command.Command) { all = all && s.commands.has(c.ID) })
	return all
}

func (s *selector) commandWords() string {
	first := "-@all"
	if s.future {
		first = "+@all"
	}
	return strings.Join(append([]string{first}, s.rules...), " ")
}

func (s *selector) keyWords() (words []string) {
	if s.allKeys {
		return []string{"~*"}
	}
	for _, k := range s.keys {
		word := k.String()
		if word == "~*" && len(s.keys) > 1 {
			word = "%RW~*" // spelled out because "~*" would be parsed as allkeys, which cannot be combined with other patterns
		}
		words = append(words, word)
	}
	return words
}

func (s *selector) channelWords() (words []string) {
	if s.allChannels {
		return []string{"&*"}
	}
	for _, c := range s.channels {
		words = append(words, "&"+c)
	}
	return words
}

// describe returns the selector as rules. It includes resetchannels so that the result does not depend on
// acl-pubsub-default.
func (s *selector) describe() string {
	words := s.keyWords()
	if !s.allChannels {
		words = append(words, "resetchannels")
	}
	words = append(words, s.channelWords()...)
	return strings.Join(append(words, s.commandWords()), " ")
}

// commandSet has one bit per command ID.
type commandSet []uint64

func newCommandSet() commandSet { return make(commandSet, (command.Count+63)/64) }

func (s commandSet) has(id int) bool { return s[id/64]&(1<<(id%64)) != 0 }

func (s commandSet) put(id int, yes bool) {
	if yes {
		s[id/64] |= 1 << (id % 64)
	} else {
		s[id/64] &^= 1 << (id % 64)
	}
}
