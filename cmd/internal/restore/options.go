package restore

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"holdfast/cmd/internal/cli"
)

// Options says where to restore what.
type Options struct {
	Server cli.Options // the address and the login; the other fields are ignored
	Scope

	// If the scope has keys on the server, one of these must be set.
	Replace      bool // delete them
	KeepExisting bool // keep them, and restore only the missing keys

	Users     bool // restore the ACL users
	Functions bool // restore the functions, and the scripts of SCRIPT LOAD
	Settings  bool // restore the group's settings

	// Libraries restores the functions, but not the scripts, although Functions is not set. With
	// KeepExisting, it keeps the libraries that the server has.
	Libraries bool

	// RefuseEmpty keeps Replace from deleting all keys of the server if the snapshot has none. A database or
	// a pattern without keys is always refused.
	RefuseEmpty bool

	DryRun  bool          // stop before the first change
	Timeout time.Duration // how long to wait for a reply; 0 means no limit

	Resume     string                   // the command that finishes an interrupted restore
	ResumeFrom func(file string) string // for File: the same command for another input; may be nil

	Out      io.Writer // receives the plan and the result
	Progress io.Writer // receives a line every few seconds
}

// Validate returns an error if the options contradict each other.
func (o *Options) Validate() error {
	switch {
	case o.Replace && o.KeepExisting:
		return unchanged(errors.New("--replace deletes the server's keys and --keep-existing keeps them: give only one"))
	case o.OneDB && o.DB < 0:
		return unchanged(fmt.Errorf("there is no database %d", o.DB))
	}
	return nil
}

// ErrUnchanged is wrapped by every error after which the server is as it was.
//
//lint:ignore ST1005 it is the last sentence of such errors
var ErrUnchanged = errors.New("Nothing was changed")

func unchanged(err error) error {
	if strings.HasSuffix(err.Error(), ".") { // as some error replies do
		return fmt.Errorf("%w %w", err, ErrUnchanged)
	}
	return fmt.Errorf("%w. %w", err, ErrUnchanged)
}
