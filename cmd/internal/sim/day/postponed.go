package main

import (
	"fmt"
	"slices"
	"strings"
)

// postponedDraw is a situation in which the product is known to break a promise. It is not drawn unless -with names it.
// Each has a file in ../testdata/planted, which shows that it still fails. Whoever fixes the product deletes both.
type postponedDraw struct {
	name    string
	applies func(*strike) bool
	on      bool
}

var postponed []*postponedDraw

func postpone(name string, applies func(*strike) bool) *postponedDraw {
	postponed = append(postponed, &postponedDraw{name: name, applies: applies})
	return postponed[len(postponed)-1]
}

func (s *strike) postpones(d *postponedDraw) bool {
	if d.on || !d.applies(s) {
		return false
	}
	say("event %d is left out, because it needs -with %s", s.number, d.name)
	return true
}

// turnOn takes the value of -with.
func turnOn(names string) error {
	for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r == ',' }) {
		i := slices.IndexFunc(postponed, func(d *postponedDraw) bool { return d.name == name })
		if i < 0 {
			return fmt.Errorf("%s is not in day/postponed.go", name)
		}
		postponed[i].on = true
	}
	return nil
}
