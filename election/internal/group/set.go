//lint:file-ignore ST1005 the errors have the texts of Redis Sentinel, which its clients know

package group

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// Option is one name and value of SENTINEL SET. Names are case-insensitive.
type Option struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Set is the raft command that changes a group's settings atomically. A new write-acks value takes
// effect only later, when the leader has committed two further commands, Change and Adopt.
type Set struct {
	Options []Option `json:"options"`

	// FeatureLevel, if not nil, replaces Group.FeatureLevel. It is neither an option nor a command of its own,
	// so that earlier releases can still read the log after the level has been lowered.
	FeatureLevel *protocol.FeatureLevel `json:"feature_level,omitempty"`
}

// FeatureLevelOption is the name of Group.FeatureLevel in commands and events.
const FeatureLevelOption = "feature-level"

// Outgrew reports whether the group can never return to the level: its log may have entries that need a higher one.
func (g *Group) Outgrew(level protocol.FeatureLevel) bool {
	return g.FeatureLevel > max(level, protocol.FieldExpiryLevel)
}

func (c *Set) apply(t *turn) error {
	g := t.g
	next, err := g.Settings.With(c.Options)
	if err != nil {
		return err
	}
	g.Settings = next
	g.LongestLease = max(g.LongestLease, next.Lease) // longer leases granted earlier may still be running
	for _, o := range c.Options {
		t.say(g, "+set", fmt.Sprintf("%s %s %s", g.master(), o.Name, o.shown()))
	}
	if c.FeatureLevel != nil {
		if g.Outgrew(*c.FeatureLevel) { // such as a raise to level 1 that the operator's raise has overtaken
			return stale("set", "a feature level up to", *c.FeatureLevel, g.FeatureLevel)
		}
		g.FeatureLevel = *c.FeatureLevel
		t.say(g, "+set", fmt.Sprintf("%s %s %d", g.master(), FeatureLevelOption, g.FeatureLevel))
	}
	if g.Opened.Epoch > 0 {
		t.updateDegraded()
	}
	return nil
}

// shown returns the value in a form that is safe to log.
func (o Option) shown() string {
	if strings.EqualFold(o.Name, "auth-pass") {
		return "******"
	}
	return o.Value
}

// With returns the settings after the options were applied in order. The errors are Redis's
// (sentinel.c, sentinelSetCommand), without the leading ERR.
func (s Settings) With(options []Option) (Settings, error) {
	next := s
	for _, o := range options {
		set := setters[strings.ToLower(o.Name)]
		if set == nil {
			return s, UnknownOption(o.Name)
		}
		if !set(&next, o.Value) {
			return s, fmt.Errorf("Invalid argument '%s' for SENTINEL SET '%s'", o.Value, o.Name)
		}
	}
	return next, nil
}

// UnknownOption returns the error for an option that does not exist or lacks its value.
func UnknownOption(name string) error {
	return fmt.Errorf("Unknown option or number of arguments for SENTINEL SET '%s'", name)
}

// Ours returns the settings that Redis Sentinel does not have.
func (s Settings) Ours() []Option {
	return []Option{
		{"write-acks", strconv.Itoa(s.WriteAcks)},
		{"write-acks-policy", pick(s.Strict, "strict", "degrade")},
		{"lease-milliseconds", strconv.FormatInt(s.Lease.Milliseconds(), 10)},
		{"fast-down", pick(s.FastDown, "yes", "no")},
		{"promotion", pick(s.Available, "available", "safe")},
	}
}

func pick(which bool, yes, no string) string {
	if which {
		return yes
	}
	return no
}

// setters parse an option's value into Settings, and return false if it is invalid. The limits match those
// of the configuration file.
var setters = map[string]func(s *Settings, text string) bool{
	"quorum":                  number(1, math.MaxInt32, func(s *Settings) *int { return &s.Quorum }),
	"parallel-syncs":          number(1, math.MaxInt32, func(s *Settings) *int { return &s.ParallelSyncs }),
	"write-acks":              number(0, 16, func(s *Settings) *int { return &s.WriteAcks }),
	"down-after-milliseconds": millis(1, maxMillis, func(s *Settings) *time.Duration { return &s.DownAfter }),
	"failover-timeout":        millis(1, maxMillis, func(s *Settings) *time.Duration { return &s.FailoverTimeout }),
	"lease-milliseconds":      lease,
	"fast-down":               choice("no", "yes", func(s *Settings) *bool { return &s.FastDown }),
	"promotion":               choice("safe", "available", func(s *Settings) *bool { return &s.Available }),
	"write-acks-policy":       choice("degrade", "strict", func(s *Settings) *bool { return &s.Strict }),
	"auth-user":               func(s *Settings, text string) bool { s.AuthUser = &text; return true },
	"auth-pass":               func(s *Settings, text string) bool { s.AuthPass = &text; return true },

	// This option is accepted but not stored, because a restarted master always loses its role.
	"master-reboot-down-after-period": func(_ *Settings, text string) bool { _, ok := integer(text, 0, maxMillis); return ok },
}

// maxMillis is the largest number of milliseconds that fits in a time.Duration.
const maxMillis = int64(math.MaxInt64 / time.Millisecond)

// integer parses a decimal integer and checks that it is in the range [least, most]. Like Redis, it
// rejects a plus sign and leading zeros.
func integer(text string, least, most int64) (n int64, ok bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == text && least <= n && n <= most
}

func number(least, most int64, field func(*Settings) *int) func(*Settings, string) bool {
	return func(s *Settings, text string) bool {
		n, ok := integer(text, least, most)
		if ok {
			*field(s) = int(n)
		}
		return ok
	}
}

func millis(least, most int64, field func(*Settings) *time.Duration) func(*Settings, string) bool {
	return func(s *Settings, text string) bool {
		n, ok := integer(text, least, most)
		if ok {
			*field(s) = time.Duration(n) * time.Millisecond
		}
		return ok
	}
}

// lease parses lease-milliseconds into s. It fails if leases are disabled (s.Lease is 0), because the master may then
// already have a lease that never expires.
func lease(s *Settings, text string) bool {
	return s.Lease > 0 && millis(150, 60_000, func(s *Settings) *time.Duration { return &s.Lease })(s, text)
}

func choice(no, yes string, field func(*Settings) *bool) func(*Settings, string) bool {
	return func(s *Settings, text string) bool {
		text = strings.ToLower(text)
		*field(s) = text == yes
		return slices.Contains([]string{no, yes}, text)
	}
}
