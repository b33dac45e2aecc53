package catalog

import (
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// MaxName is the length of the longest command name that a Catalog finds.
const MaxName = 128

// Catalog holds learned commands by their names in lower case. It stores only what a server has described,
// so clients cannot make it grow by inventing names.
type Catalog map[string]definition

type definition struct {
	cmd  *command.Command
	subs Catalog
}

// The positions of the fields in a command's description. Servers before Redis 7.0 send fewer fields.
const (
	nameField = iota
	arityField
	flagsField
	firstKeyField
	lastKeyField
	keyStepField
	categoriesField
	tipsField
	keySpecsField
	subcommandsField
	fieldCount
)

// Find returns the learned command or subcommand that a request invokes, or nil. It does not allocate.
func (c Catalog) Find(args [][]byte) *command.Command {
	if len(c) == 0 || len(args) == 0 || len(args[0]) > MaxName {
		return nil
	}
	var buffer [MaxName]byte
	d := c[string(appendLower(buffer[:0], args[0]))]
	if sub := d.subs.Find(args[1:]); sub != nil {
		return sub
	}
	return d.cmd
}

// Learn stores the reply to COMMAND INFO name, and reports whether it describes a command. The name in the
// reply is ignored, because a server describes a renamed command under its original name.
func (c Catalog) Learn(name string, reply resp.Value) bool {
	return len(reply.Elems) == 1 && c.add("", name, reply.Elems[0])
}

func (c Catalog) add(prefix, name string, description resp.Value) bool {
	if len(description.Elems) <= keyStepField {
		return false
	}
	name = string(appendLower(nil, []byte(name)))
	fields := make([]resp.Value, fieldCount)
	copy(fields, description.Elems)
	d := definition{parseCommand(prefix+name, fields), Catalog{}}
	for _, sub := range fields[subcommandsField].Elems {
		if len(sub.Elems) > nameField {
			_, subName, _ := strings.Cut(sub.Elems[nameField].Text, "|")
			d.subs.add(name+"|", subName, sub)
		}
	}
	c[name] = d
	return true
}

var routingFlags = map[string]command.Flags{
	"write": command.Write, "readonly": command.ReadOnly, "blocking": command.Blocking,
	"movablekeys": command.MovableKeys, "no_multi": command.NoMulti, "pubsub": command.PubSub,
}

// parseCommand builds a command from its description. Even a subcommand gets its full name as Name, so that
// one called "set" is not mistaken for SET.
func parseCommand(name string, fields []resp.Value) *command.Command {
	cmd := &command.Command{Name: name, Full: name, Arity: int(fields[arityField].Int), Tips: fields[tipsField].Strings()}
	flags := fields[flagsField].Strings()
	for _, flag := range flags {
		cmd.Flags |= routingFlags[flag]
	}
	for _, category := range fields[categoriesField].Strings() {
		cmd.Cats |= command.Category(strings.TrimPrefix(category, "@"))
	}
	if cmd.Cats&command.CatBlocking != 0 { // Redis 6 has the category, but not the flag
		cmd.Flags |= command.Blocking
	}
	allKeys := parseKeys(cmd, fields)
	cmd.ID = command.Named(modelOf(cmd, allKeys, slices.Contains(flags, "module"))).ID
	return cmd
}

// The built-in commands that serve as models.
const (
	blocks         = "blpop"
	writesItsKeys  = "rename"
	writesAnyKey   = "georadius"
	readsItsKeys   = "sinter"
	readsAnyKey    = "sort_ro"
	readsAtMasters = "lolwut"
)

// modelOf names the built-in command that is routed as cmd should be. allKeys says that cmd has keys, and
// that its key specifications find all of them.
func modelOf(cmd *command.Command, allKeys, ofModule bool) string {
	reads := cmd.Has(command.ReadOnly) && !cmd.Has(command.Write)
	switch {
	case cmd.Has(command.Blocking):
		return blocks
	case !reads && allKeys:
		return writesItsKeys
	case !reads:
		return writesAnyKey
	case !cmd.HasKeys() || mayHaveCursor(cmd.Name):
		return readsAtMasters
	case ofModule || !allKeys: // a module may derive a value from other keys, as an index or a downsampled series does
		return readsAnyKey
	}
	return readsItsKeys
}

// mayHaveCursor guesses from a name whether the command uses a cursor, which is valid on one node only.
func mayHaveCursor(name string) bool {
	return strings.Contains(name, "scan") || strings.Contains(name, "cursor") || name == "ft.aggregate"
}

// Blocked returns the command of a request that is known to be blocked. If the command is not built in, the
// result describes only that request, with one key at index keyAt, or none if keyAt is 0.
func Blocked(args [][]byte, keyAt int) *command.Command {
	if cmd := command.Find(args); cmd != nil {
		return cmd
	}
	name := string(appendLower(nil, args[0]))
	cmd := &command.Command{ID: command.Named(blocks).ID, Name: name, Full: name, Arity: len(args), Flags: command.Write | command.Blocking}
	if keyAt > 0 {
		cmd.First, cmd.Last, cmd.Step = keyAt, keyAt, 1
		cmd.Specs = []command.KeySpec{specOfRange(cmd)}
	}
	return cmd
}

// appendLower folds only ASCII letters, as servers do.
func appendLower(b, name []byte) []byte {
	for _, c := range name {
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		b = append(b, c)
	}
	return b
}
