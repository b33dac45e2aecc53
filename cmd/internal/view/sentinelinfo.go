package view

import (
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Uptime returns for how many whole seconds the sentinel has run.
func (s Sentinel) Uptime() time.Duration {
	return time.Duration(s.info.Int("uptime_in_seconds")) * time.Second
}

// Condition returns the text of the sentinel's problem or notice of the given kind, or "".
func (s Sentinel) Condition(kind string) string {
	for _, c := range protocol.ParseConditions(s.info) {
		if c.Kind == kind {
			return c.Text
		}
	}
	return ""
}

// Info returns the sentinel's reply to INFO.
func (s Sentinel) Info() resp.Info { return s.info }
