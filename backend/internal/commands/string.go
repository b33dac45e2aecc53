package commands

import "holdfast/backend/internal/store"

var stringRows = []Row{
	{"append", appendTo},
	{"decr", decr},
	{"decrby", decrby},
	{"delex", delex},
	{"delifeq", delifeq},
	{"digest", stringDigest},
	{"get", get},
	{"getdel", getdel},
	{"getex", getex},
	{"getrange", getrange},
	{"getset", getset},
	{"incr", incr},
	{"incrby", incrby},
	{"incrbyfloat", incrbyfloat},
	{"increx", increx},
	{"lcs", lcs},
	{"mget", mget},
	{"mset", mset},
	{"msetex", msetex},
	{"msetnx", msetnx},
	{"psetex", psetex},
	{"set", set},
	{"setex", setex},
	{"setnx", setnx},
	{"setrange", setrange},
	{"strlen", stringLength},
	{"substr", getrange},
}

// Keywords of the commands that are replicated in place of the original request.
var (
	wordDel       = []byte("DEL")
	wordKeepTTL   = []byte("KEEPTTL")
	wordPersist   = []byte("PERSIST")
	wordPexpireat = []byte("PEXPIREAT")
	wordPXAT      = []byte("PXAT")
	wordSet       = []byte("SET")
	wordUnlink    = []byte("UNLINK")
)

// replyString replies with the string at key, or null. found reports whether the key exists; ok is
// false after an error. The splice parameter is the size of the largest string that the reply may
// reference in the store instead of copying. Callers that are about to overwrite the key pass 0.
func (c *Ctx) replyString(key []byte, splice int) (found, ok bool) {
	value, pin, found, err := c.DB.GetPinned(key, splice)
	switch {
	case c.failed(err):
		return false, false
	case found:
		c.bulkPinned(value, pin)
		if c.CutShort() {
			return false, false
		}
	default:
		c.Null()
	}
	return found, true
}

// setString stores a string and sends the keyspace event. If the store is full, an error replaces the
// reply in c.Out[at:].
func (c *Ctx) setString(key, value []byte, expire int64, event string, at int) bool {
	if err := c.DB.Set(key, value, expire); err != nil {
		c.Out = c.Out[:at]
		c.Err(err.Error())
		return false
	}
	c.Changed(1)
	c.Notify(String, event, key)
	return true
}

func get(c *Ctx) { c.replyString(c.Args[1], c.Splices.Room()) }

func mget(c *Ctx) {
	c.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		if c.Interrupted() {
			return
		}
		if value, pin, ok, err := c.DB.GetPinned(key, c.Splices.Room()); ok && err == nil {
			c.bulkPinned(value, pin)
		} else {
			c.Null()
		}
	}
}

func getdel(c *Ctx) {
	key := c.Args[1]
	if found, _ := c.replyString(key, c.Splices.Room()); !found {
		return
	}
	c.DB.Delete(key)
	c.Changed(1)
	c.Notify(Generic, "del", key)
	c.Propagate(wordDel, key)
}

func getset(c *Ctx) {
	at := len(c.Out)
	if _, ok := c.replyString(c.Args[1], 0); !ok {
		return
	}
	defer c.Store.SetTouch(c.Store.SetTouch(false)) // the read has counted as the access
	if c.setString(c.Args[1], c.Args[2], store.NoExpire, "set", at) {
		c.Propagate(wordSet, c.Args[1], c.Args[2])
	}
}

func mset(c *Ctx) {
	if c.setPairs() {
		c.OK()
	}
}

func msetnx(c *Ctx) {
	if len(c.Args)%2 == 0 {
		c.wrongArity()
		return
	}
	for i := 1; i < len(c.Args); i += 2 {
		if c.DB.Has(c.Args[i]) {
			c.Int(0)
			return
		}
	}
	if c.setPairs() {
		c.Int(1)
	}
}

// pairsAhead is the number of pairs whose keys are prefetched together.
const pairsAhead = 64

// firstKeys returns the keys of the first pairsAhead pairs. It is inlined, so that they stay on the stack.
func firstKeys(pairs [][]byte) [][]byte {
	keys := make([][]byte, 0, pairsAhead)
	for i := range min(len(pairs)/2, pairsAhead) {
		keys = append(keys, pairs[2*i])
	}
	return keys
}

// setPairs stores the request's key-value pairs. If the store fills up midway, the pairs already stored
// remain and only they are replicated, since the whole request would give a replica different data.
func (c *Ctx) setPairs() bool {
	if len(c.Args)%2 == 0 {
		c.wrongArity()
		return false
	}
	for i := 1; i < len(c.Args); i += 2 {
		if i%(2*pairsAhead) == 1 {
			c.DB.Prefetch(firstKeys(c.Args[i:]))
		}
		if !c.setString(c.Args[i], c.Args[i+1], store.NoExpire, "set", len(c.Out)) {
			for j := 1; j < i; j += 2 {
				c.Propagate(wordSet, c.Args[j], c.Args[j+1])
			}
			return false
		}
	}
	return true
}
