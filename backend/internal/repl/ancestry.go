package repl

import "slices"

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
