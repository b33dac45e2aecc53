// Package damage tells a damaged file from one that a node merely cannot use.
//
// Only damage may start a repair. Permissions, a failed read, a lack of memory, a setting and a newer format are not
// damage: they can strike all machines together, and the file may be perfectly good.
package damage

// Error says that the content of a file is damaged, or that a file which must exist is missing.
type Error struct {
	File string // the path of the file
	Err  error  // what is wrong
}

// Error returns the text of Err.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }
