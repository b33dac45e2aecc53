package deploy

import (
	"slices"
	"time"
)

// change is an attempt to give a user or a setting a value.
type change struct {
	value        string
	began        time.Time
	acknowledged time.Time // zero if it was not; it may then take effect at any time, or never
}

// changeLog holds the changes by the name of the user or setting.
type changeLog map[string][]*change

// record runs and records a change.
func (l changeLog) record(name, value string, run func() error) error {
	c := &change{value: value, began: time.Now()}
	l[name] = append(l[name], c)
	err := run()
	if err == nil {
		c.acknowledged = time.Now()
	}
	return err
}

// repeat records that the last changes from before a time may have taken effect once more by now, over later ones.
func (l changeLog) repeat(before, now time.Time) {
	for name, changes := range l {
		earlier := slices.DeleteFunc(slices.Clone(changes), func(c *change) bool { return !c.began.Before(before) })
		last := changeLog{name: earlier}.possible(name, "", time.Time{})
		for _, c := range earlier {
			if !c.acknowledged.IsZero() && slices.Contains(last, c.value) {
				c.acknowledged = now
			}
		}
	}
}

// possible returns the values that may be in force. Changes that began before safeFrom may have been lost.
func (l changeLog) possible(name, initial string, safeFrom time.Time) (values []string) {
	replaced := func(at time.Time) bool {
		return slices.ContainsFunc(l[name], func(c *change) bool {
			return !c.acknowledged.IsZero() && !c.began.Before(at) && !c.began.Before(safeFrom)
		})
	}
	if !replaced(time.Time{}) {
		values = append(values, initial)
	}
	for _, c := range l[name] {
		if c.acknowledged.IsZero() || !replaced(c.acknowledged) {
			values = append(values, c.value)
		}
	}
	return values
}
