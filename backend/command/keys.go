package command

import "strconv"

// KeyFlags say what a command does with a key; names as in COMMAND INFO.
type KeyFlags uint16

// The key flags of Redis 7.2.
const (
	KeyRO KeyFlags = 1 << iota
	KeyRW
	KeyOW
	KeyRM
	KeyAccess
	KeyUpdate
	KeyInsert
	KeyDelete
	NotKey
	KeyIncomplete
	KeyVariable
)

var keyFlagNames = []string{"RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key", "incomplete",
	"variable_flags"}

// Names returns the flags as COMMAND INFO prints them.
func (f KeyFlags) Names() []string { return names(uint32(f), keyFlagNames, "") }

// Begin selects the argument at which the search for a command's keys starts. FindBy selects how the
// keys are located from there.
type (
	Begin  uint8
	FindBy uint8
)

// The begin_search types of Redis's key specifications (server.h, keySpec).
const (
	Unknown   Begin = iota // the position of the keys depends on the other arguments; see Command.Keys
	AtIndex                // the search starts at argument KeySpec.Index
	AtKeyword              // the search starts after KeySpec.Keyword, which is looked for from argument From (backwards if From is negative)
)

// The find_keys types of Redis's key specifications.
const (
	Nowhere FindBy = iota
	Range          // the last key is KeySpec.Last arguments after the first; a negative Last counts from the end of the request
	Counted        // an argument holds the number of keys; KeySpec.CountAt and KeySpec.First locate that argument and the first key, relative to the start of the search
)

// KeySpec is one key specification of a command.
type KeySpec struct {
	Flags   KeyFlags
	Begin   Begin
	Index   int
	Keyword string
	From    int
	Find    FindBy
	Last    int
	Step    int
	Limit   int // if Last is -1, only the first 1/Limit of the remaining arguments are keys (2 for XREAD)
	CountAt int
	First   int
}

// Keys calls visit with the index and flags of each key in args, a complete request with valid arity. It does
// not allocate. If key positions are out of range, for example because numkeys is too large, it visits
// nothing. Shard channels are visited with NotKey (db.c, getKeysFromCommandWithSpecs).
func (c *Command) Keys(args [][]byte, visit func(i int, flags KeyFlags)) {
	if c.First > 0 && len(c.Specs) == 1 && c.Specs[0].Begin == AtIndex && c.Flags&MovableKeys == 0 && c.Specs[0].Flags&KeyVariable == 0 {
		last, flags := c.Last, c.Specs[0].Flags
		if last < 0 {
			last += len(args)
		}
		for i := c.First; i <= last && i < len(args); i += c.Step {
			visit(i, flags)
		}
		return
	}
	for i := range c.Specs {
		if !c.Specs[i].tells(args) || c.Name == "georadius" || c.Name == "georadiusbymember" {
			c.searchKeys(args, visit)
			return
		}
	}
	for i := range c.Specs {
		k := &c.Specs[i]
		for first, last := k.span(args); first <= last; first += k.Step {
			visit(first, k.Flags)
		}
	}
}

// HasKeys reports whether the command can name keys at all.
func (c *Command) HasKeys() bool {
	for i := range c.Specs {
		if c.Specs[i].Flags&NotKey == 0 {
			return true
		}
	}
	return false
}

// tells reports whether k alone is enough to locate its keys in the request args: either all the
// positions that k gives are within args, or k's keyword is absent, so that k selects no key.
func (k *KeySpec) tells(args [][]byte) bool {
	if k.Begin == Unknown || k.Find == Nowhere || k.Flags&KeyVariable != 0 {
		return false
	}
	if k.Begin == AtKeyword && k.start(args) == 0 {
		return true
	}
	first, last := k.span(args)
	return first > 0 && first <= last && last < len(args) && k.Flags&KeyIncomplete == 0
}

// span returns the indices of the first and last argument that may be a key. If there is none, last is less than first.
func (k *KeySpec) span(args [][]byte) (first, last int) {
	first = k.start(args)
	if first == 0 {
		return 0, -1
	}
	if k.Find == Counted {
		n := -1
		if at := first + k.CountAt; at < len(args) {
			if v, err := strconv.Atoi(string(args[at])); err == nil && v <= len(args) {
				n = v
			}
		}
		first += k.First
		return first, first + (n-1)*k.Step
	}
	switch {
	case k.Last >= 0:
		last = first + k.Last
	case k.Limit > 1:
		last = first + (len(args)-first)/k.Limit + k.Last
	default:
		last = len(args) + k.Last
	}
	return first, last
}

// start returns the index in args at which the search for keys begins. It returns 0 if the keys should
// follow a keyword that args does not contain.
func (k *KeySpec) start(args [][]byte) int {
	if k.Begin == AtIndex {
		return k.Index
	}
	i, step := k.From, 1
	if i < 0 {
		i, step = len(args)+i, -1
	}
	for ; i > 0 && i < len(args); i += step {
		if equalFoldUpper(k.Keyword, args[i]) {
			return i + 1
		}
	}
	return 0
}

func equalFoldUpper(word string, b []byte) bool {
	if len(word) != len(b) {
		return false
	}
	for i, c := range b {
		if c >= 'a' && c <= 'z' {
			c -= 0x20
		}
		if c != word[i] {
			return false
		}
	}
	return true
}
