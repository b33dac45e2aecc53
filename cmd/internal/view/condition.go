package view

import "holdfast/backend/protocol"

// Condition returns the text of the sentinel's problem or notice of the given kind, or "".
func (s Sentinel) Condition(kind string) string {
	for _, c := range protocol.ParseConditions(s.info) {
		if c.Kind == kind {
			return c.Text
		}
	}
	return ""
}
