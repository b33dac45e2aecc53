package check

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store/types"
	"holdfast/conf"
)

// Key is a key of a snapshot with its value. It is valid only during the call that receives it.
type Key = rdb.Key

// RestoreFlush is the spelling of FLUSHALL that a restore uses if it cannot delete keys one by one. It never
// counts as the last flush of a backup.
const RestoreFlush = archive.RestoreFlush

// Extras is what a snapshot holds besides its keys.
type Extras struct {
	Libraries []string    // the code of each function library
	Scripts   []string    // the scripts of SCRIPT LOAD
	Users     []conf.Pair // the names and rules of the users that the group has set
	Settings  []conf.Pair // the settings that the group has set; those of its proxies begin with "proxy."
	Warnings  []string    // what a node would leave out or change when it loads the snapshot
}

// Keys reads and verifies a snapshot, and calls visit with each key. It stops if visit returns an error.
// Collections get the encodings that a server with the given settings would choose; settings may be nil.
// Keys uses name only in messages.
func Keys(snapshot *io.SectionReader, name string, settings map[string]string, visit func(*Key) error) (Extras, error) {
	var refused error
	info, at, err := rdb.Keys(io.NewSectionReader(snapshot, 0, snapshot.Size()), encodingLimits(settings), func(k *Key) error {
		refused = visit(k)
		return refused
	})
	if refused != nil {
		return Extras{}, refused
	}
	if err := readError(snapshot, name, at, err); err != nil {
		return Extras{}, err
	}
	extras := Extras{Libraries: info.Functions, Warnings: info.Warnings}
	if err := extras.addSetup(info.Setup); err != nil {
		return Extras{}, fmt.Errorf("%s is damaged: %w", name, err)
	}
	return extras, nil
}

// FunctionPayload returns the argument of FUNCTION RESTORE that loads the given libraries.
func FunctionPayload(libraries ...string) string { return string(rdb.AppendFunctions(nil, libraries)) }

// addSetup adds the lasting parts of a group's setup. It leaves out a pause, deletions and the scripts of EVAL.
func (e *Extras) addSetup(setup string) error {
	_, changes, err := groupsetup.Parse([]byte(setup))
	for _, c := range changes {
		switch pair := (conf.Pair{Name: c.Name, Value: c.Text}); {
		case c.Kind == groupsetup.Loaded:
			e.Scripts = append(e.Scripts, c.Text)
		case c.Kind == groupsetup.User && c.Text != "" && !c.Origin.IsFile():
			e.Users = append(e.Users, pair)
		case c.Kind == groupsetup.Setting && !strings.HasPrefix(c.Name, "group."):
			e.Settings = append(e.Settings, pair)
		}
	}
	return err
}

// encodingLimits reads the limits of the compact encodings from the reply to CONFIG GET.
func encodingLimits(settings map[string]string) types.Limits {
	l := types.DefaultLimits()
	for name, limit := range map[string]*int{
		"hash-max-listpack-entries": &l.HashMaxListpackEntries, "hash-max-listpack-value": &l.HashMaxListpackValue,
		"set-max-listpack-entries": &l.SetMaxListpackEntries, "set-max-listpack-value": &l.SetMaxListpackValue,
		"zset-max-listpack-entries": &l.ZSetMaxListpackEntries, "zset-max-listpack-value": &l.ZSetMaxListpackValue,
		"set-max-intset-entries": &l.SetMaxIntsetEntries,
	} {
		if n, err := strconv.Atoi(settings[name]); err == nil && n >= 0 {
			*limit = n
		}
	}
	return l
}
