package backup

import (
	"fmt"
	"hash/maphash"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/hdt3213/rdb/core"
	"github.com/hdt3213/rdb/model"
)

type key struct {
	db   int
	name string
}

// value is a key's content. The elements of a collection are separated by spaces, and are sorted unless the type
// has an order. Those of a hash or a sorted set have the form name=number.
type value struct {
	kind, text string
	expires    int64 // Unix time in milliseconds, or 0
}

// state is the data of a group.
type state map[key]value

var (
	// counter numbers the transactions and scripts since the last flush of its database.
	counter = key{0, "counter"}
	// lease expires unless it is renewed, and counts its renewals. leaseEnd has the time of the last renewal's expiry.
	lease, leaseEnd = key{0, "lease"}, key{0, "lease:end"}
)

// fingerprint identifies a state. It leaves out the lease, because no client decides when that expires.
type fingerprint uint64

var fingerprintSeed = maphash.MakeSeed()

func (s state) fingerprint() (sum fingerprint) {
	type entry struct {
		key
		value
	}
	for k, v := range s {
		if k != lease {
			sum += fingerprint(maphash.Comparable(fingerprintSeed, entry{k, v}))
		}
	}
	return sum
}

func (s state) number(k key) int64 { return integer(s[k].text) }

// integer parses a number. A missing value counts as 0.
func integer(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// apply executes the commands of a write, beginning in database 0.
func (s state) apply(commands [][]string) {
	db := 0
	for _, c := range commands {
		switch c[0] {
		case "SELECT":
			db = int(integer(c[1]))
		case "PUBLISH":
		case "FLUSHALL":
			clear(s)
		case "FLUSHDB":
			maps.DeleteFunc(s, func(k key, _ value) bool { return k.db == db })
		case "SWAPDB":
			s.swap(int(integer(c[1])), int(integer(c[2])))
		default:
			k := key{db, c[1]}
			if s[k] = s[k].after(c[0], c[2:]); s[k].text == "" {
				delete(s, k)
			}
		}
	}
}

func (s state) swap(a, b int) {
	before := maps.Clone(s)
	clear(s)
	for k, v := range before {
		if k.db == a || k.db == b {
			k.db = a + b - k.db
		}
		s[k] = v
	}
}

// after returns the value that a command leaves. It knows only the forms of the commands that the clients send.
func (v value) after(command string, args []string) value {
	elements := strings.Fields(v.text)
	switch command {
	case "DEL":
		return value{}
	case "SET":
		return value{model.StringType, args[0], 0}
	case "PEXPIREAT":
		return value{v.kind, v.text, integer(args[0])}
	case "INCRBY":
		return value{model.StringType, fmt.Sprint(integer(v.text) + integer(args[0])), v.expires}
	case "APPEND":
		return value{model.StringType, v.text + args[0], v.expires}
	case "RPUSH":
		return collection(model.ListType, append(elements, args[0]), v.expires)
	case "LPOP":
		return collection(model.ListType, elements[min(1, len(elements)):], v.expires)
	case "XADD": // MAXLEN n * field value
		elements = append(elements, args[4])
		return collection(model.StreamType, elements[max(0, len(elements)-int(integer(args[1]))):], v.expires)
	case "SADD":
		return collection(model.SetType, append(elements, args[0]), v.expires)
	case "SREM":
		return collection(model.SetType, slices.DeleteFunc(elements, func(e string) bool { return e == args[0] }), v.expires)
	case "HINCRBY":
		return collection(model.HashType, increment(elements, args[0], args[1]), v.expires)
	case "ZINCRBY":
		return collection(model.ZSetType, increment(elements, args[1], args[0]), v.expires)
	}
	panic("the model lacks " + command)
}

func collection(kind string, elements []string, expires int64) value {
	if kind != model.ListType && kind != model.StreamType {
		slices.Sort(elements)
		elements = slices.Compact(elements)
	}
	return value{kind, strings.Join(elements, " "), expires}
}

func increment(elements []string, name, by string) []string {
	for i, e := range elements {
		if old, ok := strings.CutPrefix(e, name+"="); ok {
			elements[i] = fmt.Sprintf("%s=%d", name, integer(old)+integer(by))
			return elements
		}
	}
	return append(elements, name+"="+by)
}

// readSnapshot reads an RDB file with a parser that shares no code with Holdfast.
func readSnapshot(path string) (state, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	s := state{}
	return s, core.NewDecoder(file).Parse(func(o model.RedisObject) bool {
		var expires int64
		if at := o.GetExpiration(); at != nil {
			expires = at.UnixMilli()
		}
		s[key{o.GetDBIndex(), o.GetKey()}] = collection(o.GetType(), elementsOf(o), expires)
		return true
	})
}

func elementsOf(o model.RedisObject) (all []string) {
	switch o := o.(type) {
	case *model.StringObject:
		return []string{string(o.Value)}
	case *model.ListObject:
		return texts(o.Values)
	case *model.SetObject:
		return texts(o.Members)
	case *model.HashObject:
		for field, number := range o.Hash {
			all = append(all, field+"="+string(number))
		}
	case *model.ZSetObject:
		for _, e := range o.Entries {
			all = append(all, fmt.Sprintf("%s=%.0f", e.Member, e.Score))
		}
	case *model.StreamObject:
		for _, node := range o.Entries {
			for _, m := range node.Msgs {
				if !m.Deleted {
					all = append(all, m.Fields["n"])
				}
			}
		}
	}
	return all
}

func texts(elements [][]byte) (all []string) {
	for _, e := range elements {
		all = append(all, string(e))
	}
	return all
}

// difference lists the keys in which s differs from want.
func (s state) difference(want state) string {
	both := maps.Clone(s)
	maps.Copy(both, want)
	var lines []string
	for k := range both {
		if k != lease && s[k] != want[k] {
			lines = append(lines, fmt.Sprintf("%v is %.80v, not %.80v", k, s[k], want[k]))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines[:min(len(lines), 10)], "\n")
}
