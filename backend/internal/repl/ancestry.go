package repl

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Ancestor is a former replication ID of a stream. The stream that had this ID is identical to the
// current one up to the offset Until.
type Ancestor struct {
	ID    string
	Until uint64
}

// Ancestors returns the former replication IDs that h remembers, oldest first.
func (h *History) Ancestors() []Ancestor {
	var all []Ancestor
	for _, a := range h.formerIDs() {
		all = append(all, Ancestor{a.id, a.until})
	}
	return slices.DeleteFunc(all, func(a Ancestor) bool { return a.ID == "" })
}

// FormatAncestors returns a list of the form id@offset,id@offset.
func FormatAncestors(all []Ancestor) string {
	var words []string
	for _, a := range all {
		words = append(words, fmt.Sprintf("%s@%d", a.ID, a.Until))
	}
	return strings.Join(words, ",")
}

// ParseAncestors parses the result of FormatAncestors, and skips malformed elements.
func ParseAncestors(list string) (all []Ancestor) {
	for word := range strings.SplitSeq(list, ",") {
		id, digits, _ := strings.Cut(word, "@")
		if until, err := strconv.ParseUint(digits, 10, 64); err == nil {
			all = append(all, Ancestor{id, until})
		}
	}
	return all
}
