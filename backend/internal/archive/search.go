package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/format/aof"
)

// changePrinter prints the commands that change a key.
func changePrinter(key string, out io.Writer) writeVisitor {
	return func(u *aof.Unit, w write) {
		for _, c := range u.Commands {
			if at := changedArg(c, key); at >= 0 {
				fmt.Fprintln(out, describeChange(w, c, at))
			}
		}
	}
}

func (t *nodeTimeline) FindKey(ctx context.Context, key string, out io.Writer) error {
	s := newNodeScanner(t.longest().files)
	if s.files.onlySnapshot {
		return fmt.Errorf("%s is a snapshot, which has no commands: give the backup-url or an appendonlydir", s.files.name)
	}
	s.wrote = changePrinter(key, out)
	err := s.scan(ctx)
	return errors.Join(err, s.damage, errors.Join(t.skipped...))
}

// FindKey implements History.
func (c *Catalog) FindKey(ctx context.Context, key string, out io.Writer) error {
	var chains []*chain
	for _, b := range slices.Backward(c.view.all) {
		if b.undone() {
			fmt.Fprintf(out, "Not searched: the undone writes or other branch of the master %s.\n", b.id)
		} else {
			chains = append(chains, b.chains...)
		}
	}
	var unread error
	for i, chain := range chains {
		if i > 0 {
			fmt.Fprintf(out, "Gap: the backup lacks writes before %s.\n", formatSecond(chain.first().time))
		}
		at, inGap := chain.cursorAt(chain.from), false
		for got := range fetch(ctx, c.store, chain.pieces) {
			err := at.read(got, changePrinter(key, out))
			switch {
			case err == nil:
				inGap = false
				continue
			case !errors.As(err, new(*damage)) && !errors.Is(err, encryption.ErrKey):
				return err
			case !inGap:
				fmt.Fprintf(out, "Gap: %v.\n", err)
			}
			at, inGap, unread = chain.cursorAt(got.to), true, err
		}
	}
	return errors.Join(slices.Concat(c.view.missing(), c.view.damages(), []error{unread})...)
}

// changedArg returns the index of key if c changes it, 0 if c changes whole databases, and otherwise -1.
func changedArg(c aof.Command, key string) int {
	at := -1
	switch spec := command.Find(c.Args); {
	case spec == nil || !spec.ArityOK(len(c.Args)):
	case spec.Name == "flushall" || spec.Name == "flushdb" || spec.Name == "swapdb":
		at = 0
	default:
		spec.Keys(c.Args, func(i int, use command.KeyFlags) {
			if use&(command.KeyUpdate|command.KeyInsert|command.KeyDelete) != 0 && string(c.Args[i]) == key {
				at = i
			}
		})
	}
	return at
}

// describeChange returns the line for c. It has only the beginnings of the arguments around the one at an index.
func describeChange(w write, c aof.Command, at int) string {
	const before, after, longest = 2, 5, 64
	when, position, db := "(time unknown)", "(cannot be restored)", "?"
	if w.second != 0 {
		when = formatSecond(w.second)
	}
	if w.restorable {
		position = w.before.position()
	}
	if c.DB != aof.Unselected {
		db = strconv.Itoa(c.DB)
	}
	text := fmt.Sprintf("%-20s  %s  db %s  %s", when, position, db, strings.ToUpper(string(c.Args[0])))
	for i := max(1, at-before-1); i < min(len(c.Args), at+after+2); i++ {
		switch arg := c.Args[i]; {
		case i < at-before || i > at+after:
			text += " …"
		case len(arg) > longest:
			text += fmt.Sprintf(" %q… (%d bytes)", arg[:longest], len(arg))
		default:
			text += fmt.Sprintf(" %q", arg)
		}
	}
	return text
}
