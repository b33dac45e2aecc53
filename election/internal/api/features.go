package api

import (
	"fmt"
	"strconv"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

func isFeatureLevel(o group.Option) bool { return strings.EqualFold(o.Name, group.FeatureLevelOption) }

// featureLevelIn parses options of SENTINEL SET that include feature-level. On failure it replies with
// the error.
func (c *conn) featureLevelIn(options []group.Option) (level protocol.FeatureLevel, ok bool) {
	if len(options) > 1 {
		c.fail("ERR SENTINEL SET 'feature-level' cannot be combined with other options")
		return 0, false
	}
	for level := range protocol.HighestLevel() + 1 {
		if options[0].Value == strconv.Itoa(int(level)) {
			return level, true
		}
	}
	c.fail(fmt.Sprintf("ERR Invalid argument '%s' for SENTINEL SET 'feature-level': it must be between 0 and %d", options[0].Value, protocol.HighestLevel()))
	return 0, false
}

// setFeatureLevel handles SENTINEL SET name feature-level level.
func (c *conn) setFeatureLevel(name string, options []group.Option) {
	level, ok := c.featureLevelIn(options)
	if !ok {
		return
	}
	at := len(c.out)
	c.forwardIfKnown(level.Capability(), "SET", name, group.FeatureLevelOption, options[0].Value)
	if string(c.out[at:]) == "+OK\r\n" {
		c.await(func(s *group.State) bool { return s.Groups[name] == nil || s.Groups[name].FeatureLevel == level })
	}
}
