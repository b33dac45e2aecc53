package listing

import "slices"

// maxHistory bounds a History. A node that changes or restarts this often without reaching a master counts as set back.
const maxHistory = 1024

// History names the versions that a node's files have had, from the first to the current one. No name is used twice, so
// a directory that was set back to an earlier time lacks all versions since. Releases up to 0.5.0 report none.
type History []string

// Version returns the current version, or "".
func (h History) Version() string {
	if len(h) == 0 {
		return ""
	}
	return h[len(h)-1]
}

// With returns the history with a new current version. The first version always stays, because it names the directory.
func (h History) With(version string) History {
	next := append(slices.Clone(h), version)
	return slices.Delete(next, 1, 1+max(len(next)-maxHistory, 0))
}

// ends returns all that the group needs to remember.
func (h History) ends() History {
	if len(h) <= 2 {
		return h
	}
	return History{h[0], h.Version()}
}

// continues reports whether the files have passed through the current version of earlier.
func (h History) continues(earlier History) bool {
	return len(earlier) == 0 || slices.Contains(h, earlier.Version())
}

// sharesOrigin reports whether two histories began in the same directory.
func (h History) sharesOrigin(other History) bool {
	return len(h) > 0 && len(other) > 0 && h[0] == other[0]
}
