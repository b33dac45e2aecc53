package rdb

import (
	"errors"
	"fmt"
)

// ErrUnsupported is wrapped by errors for a snapshot or DUMP payload that uses an unsupported feature.
// It may otherwise be valid. Such an error says what was found and what to do about it.
var ErrUnsupported = errors.New("which cannot be loaded")

// unsupportedType returns the error for a value whose type code the loader cannot read. A code that the
// version of the input does not define means that the input is corrupt.
func (l *loader) unsupportedType(kind byte) error {
	var what string
	switch {
	case kind == typeModule || kind == typeModuleRC:
		id, err := l.number()
		if err != nil {
			return err
		}
		what = "a module's value of type " + moduleType(id)
	case kind == typeArray && l.info.Version >= arrayVersion && !l.fromValkey():
		what = "an array"
	case knowsAllCodes(l.info.Version):
		return l.failf("a value of an unknown type (type %d)", kind)
	default:
		what = fmt.Sprintf("a value of an unknown type (type %d) of RDB version %d", kind, l.info.Version)
	}
	return l.unsupported(what, "Delete such keys at the source, or convert them to strings, lists, sets, sorted sets, hashes or streams, and try again")
}

func (l *loader) unsupported(what, remedy string) error {
	if l.info.RedisVersion != "" {
		what += ", from a server of version " + l.info.RedisVersion
	}
	return fmt.Errorf("%s, %w. %s", what, ErrUnsupported, remedy)
}

// keyError adds the current key to err, the reason why its value could not be read.
func (l *loader) keyError(err error) error {
	if errors.Is(err, ErrUnsupported) {
		return fmt.Errorf("key %.256q in database %d holds %w", l.name, l.db.Index(), err)
	}
	return fmt.Errorf("key %.64q: %w", l.name, err)
}
