package commands

import (
	"errors"
	"fmt"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

var dumpRows = []Row{
	{"dump", dump},
	{"restore", restore},
	{"restore-asking", restore},
}

// Servers stands for the Redis and Valkey servers that may get a payload. See engine.State for the methods.
type Servers interface {
	PeerDialect() types.Dialect
	WithholdCommand()
}

func dump(c *Ctx) {
	v, ok := c.DB.Value(c.Args[1])
	if !ok {
		c.Null()
		return
	}
	if !c.affordsCopies(2, c.Args[1]) {
		return
	}
	reader := types.UnknownDialect
	if c.Servers != nil {
		reader = c.Servers.PeerDialect()
	}
	payload, disputed, err := rdb.AppendDumpUntil(nil, v, reader, c.Interrupted)
	if disputed {
		c.warn("DUMP: " + rdb.Dispute(c.DBNum, c.Args[1]))
	}
	if err != nil {
		c.Err("ERR " + err.Error())
		return
	}
	c.Bulk(payload)
}

// restoring holds the arguments of RESTORE after the payload.
type restoring struct {
	replace, absolute bool
	idle, freq        int64 // values of the IDLETIME (seconds) and FREQ options; -1 if not given
}

func (c *Ctx) restoring() (o restoring, ok bool) {
	o.idle, o.freq = -1, -1
	for i := 4; i < len(c.Args); i++ {
		more := i+1 < len(c.Args)
		switch word := c.Args[i]; {
		case is(word, "replace"):
			o.replace = true
		case is(word, "absttl"):
			o.absolute = true
		case is(word, "idletime") && more && o.freq < 0:
			i++
			if o.idle, ok = c.integer(i); !ok {
				return o, false
			}
			if o.idle < 0 {
				c.Err("ERR Invalid IDLETIME value, must be >= 0")
				return o, false
			}
		case is(word, "freq") && more && o.idle < 0:
			i++
			if o.freq, ok = c.integer(i); !ok {
				return o, false
			}
			if o.freq < 0 || o.freq > 255 {
				c.Err("ERR Invalid FREQ value, must be >= 0 and <= 255")
				return o, false
			}
		default:
			c.Err(errSyntax)
			return o, false
		}
	}
	return o, true
}

// restore creates a key from a DUMP payload. A relative time to live is propagated as an absolute time
// (ABSTTL), so that the key expires at the same moment on replicas.
func restore(c *Ctx) {
	o, ok := c.restoring()
	if !ok {
		return
	}
	key := c.Args[1]
	if !o.replace && c.DB.Has(key) {
		c.Err("BUSYKEY Target key name already exists.")
		return
	}
	until, ok := c.restoredUntil(o)
	if !ok {
		return
	}
	v, ok := c.undump()
	if !ok {
		return
	}
	if until != store.NoExpire && c.past(until) {
		v.Drop(c.Store)
		c.restoredPast(o)
		return
	}
	if v.HasExpiringFields(c.Store) && !c.AllowFieldExpiry() {
		v.Drop(c.Store)
		return
	}
	if c.failed(v.Put(c.DB, key, until)) {
		return
	}
	if v.Damaged() {
		c.warn(fmt.Sprintf("RESTORE: the value of %.128q is damaged; it is stored unchanged but cannot be used", key))
	}
	if v.Disputed && c.Servers != nil {
		c.Servers.WithholdCommand()
	}
	c.setAccess(key, o)
	c.Changed(1)
	c.Notify(Generic, "restore", key)
	c.OK()
	c.propagateRestore(until, until != store.NoExpire && !o.absolute)
}

// undump decodes the payload of RESTORE, or replies with an error.
func (c *Ctx) undump() (rdb.Undumped, bool) {
	key := c.Args[1]
	v, err := rdb.Undump(c.Store, c.Args[3], rdb.Undumping{Key: key, Unsummed: c.Options.SkipChecksum, Deep: c.sanitizes(), Watch: rdb.Watch{Take: c.lend}})
	switch {
	case errors.Is(err, rdb.ErrUnsupported):
		err = fmt.Errorf("%w: the payload of key %.128q holds %w", rdb.ErrDumpData, key, err)
	case errors.Is(err, rdb.ErrDumpData):
		c.warn(err.Error())
		err = rdb.ErrDumpData
	}
	for _, warning := range v.Warnings {
		c.warn("RESTORE: " + warning)
	}
	return v, !c.failed(err)
}

// lend checks whether the request may allocate the given number of bytes. Unlike Affords, it returns a
// refusal as an error instead of replying with it.
func (c *Ctx) lend(bytes int64) error {
	if c.Memory == nil {
		return nil
	}
	if refusal := c.Memory.Ask(bytes); refusal != "" {
		return errors.New(refusal)
	}
	return nil
}

// sanitizes reports whether RESTORE must validate the payload in depth (sanitize-dump-payload).
// Commands from a master or the AOF are never validated that way, because rejecting a payload that was
// accepted earlier would make the data diverge.
func (c *Ctx) sanitizes() bool {
	return !c.Replaying && (c.Options.SanitizeDump == "yes" || c.Options.SanitizeDump == "clients" && !c.User.SkipsSanitize())
}

// restoredUntil parses the time to live and returns the expiry in Unix ms.
func (c *Ctx) restoredUntil(o restoring) (ms int64, ok bool) {
	if ms, ok = c.integer(2); !ok {
		return 0, false
	}
	if ms < 0 {
		c.Err("ERR Invalid TTL value, must be >= 0")
		return 0, false
	}
	if ms == 0 {
		return store.NoExpire, true
	}
	if !o.absolute {
		ms += c.Now // a time that overflows counts as past, as in Redis
	}
	return ms, true
}

// restoredPast finishes a RESTORE whose expiry time has already passed. It creates no key, but with
// REPLACE it deletes the existing key.
func (c *Ctx) restoredPast(o restoring) {
	if key := c.Args[1]; o.replace && c.DB.Delete(key) {
		c.Changed(1)
		c.Notify(Generic, "del", key)
		c.Propagate(deletion(c.Options.LazyServerDel), key)
	}
	c.OK()
}

// setAccess applies RESTORE's IDLETIME or FREQ option, whichever matches the eviction policy.
func (c *Ctx) setAccess(key []byte, o restoring) {
	switch lfu := c.Store.LFU(); {
	case lfu && o.freq >= 0:
		c.DB.SetFrequency(key, int(o.freq))
	case !lfu && o.idle >= 0:
		c.DB.SetIdle(key, o.idle)
	}
}

// propagateRestore replaces the request for replicas and the AOF if its expiry time is relative, or if
// its payload is in a format that an older replica could not read.
func (c *Ctx) propagateRestore(until int64, relative bool) {
	v, _ := c.DB.Look(c.Args[1])
	payload, changed := rdb.Portable(c.Args[3], v)
	if !changed && !relative {
		return
	}
	words := append([][]byte(nil), c.Args...)
	words[3] = payload
	if relative {
		words[2] = types.AppendInt(nil, until)
		words = append(words, []byte("ABSTTL"))
	}
	c.Propagate(words...)
}
