package rdb

import (
	"fmt"
	"slices"
)

// maxWarnings bounds Info.Warnings.
const maxWarnings = 100

// warnf records that the loader has left out or changed something.
func (l *loader) warnf(format string, args ...any) {
	all := &l.info.Warnings
	if len(*all) > maxWarnings {
		return
	}
	switch text := fmt.Sprintf(format, args...); {
	case slices.Contains(*all, text):
	case len(*all) == maxWarnings:
		*all = append(*all, "Further warnings about this snapshot are not shown")
	default:
		*all = append(*all, text)
	}
}

// A module's data is a sequence of items, each of which begins with one of these tags. That makes it
// possible to skip the data without the module.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleString
)

// moduleType returns the name of a module's data type, as the TYPE command shows it. The ID holds nine
// characters of 6 bits each, followed by a version of 10 bits.
func moduleType(id uint64) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	for i := range name {
		name[i] = alphabet[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// skipModuleAux skips data that a module keeps outside of keys, such as the definitions of search indexes.
func (l *loader) skipModuleAux() error {
	id, err := l.number()
	if err != nil {
		return err
	}
	l.warnf("Skipped the data that a module keeps outside of keys (type %s): Holdfast does not load modules", moduleType(id))
	return l.skipModuleItems()
}

// skipKeyMeta skips the metadata that modules have attached to the next key.
func (l *loader) skipKeyMeta() error {
	const classIDSize = 4
	l.warnf("Skipped the metadata that a module has attached to keys, and kept their values: Holdfast does not load modules")
	return l.skipElements(l.skipBytes(classIDSize), l.skipModuleItems)
}

func (l *loader) skipModuleItems() error {
	for {
		tag, err := l.number()
		if err != nil || tag == moduleEnd {
			return err
		}
		switch tag {
		case moduleSigned, moduleUnsigned:
			_, err = l.number()
		case moduleFloat:
			_, err = l.full(4)
		case moduleDouble:
			_, err = l.full(8)
		case moduleString:
			_, err = l.text()
		default:
			err = l.failf("unknown tag %d in the data of a module", tag)
		}
		if err != nil {
			return err
		}
	}
}

// skipSlotImport skips the name and the slot ranges of an unfinished slot migration in a Valkey cluster.
func (l *loader) skipSlotImport() error {
	l.warnf("The snapshot was taken while its server imported cluster slots: it may hold only some of their keys")
	if err := l.skipText(); err != nil {
		return err
	}
	return l.skipElements(func() error { return l.skipLengths(2) })
}

func (l *loader) skipText() error { _, err := l.text(); return err }

// skipBytes returns a function that skips n bytes.
func (l *loader) skipBytes(n int) func() error {
	return func() error { _, err := l.full(n); return err }
}
