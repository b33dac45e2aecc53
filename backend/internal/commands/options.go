package commands

// Options are the settings for handlers. The node owns them and changes them between requests.
type Options struct {
	// StringMax is the longest string in bytes that commands may make (proto-max-bulk-len).
	StringMax int64
	// HLLSparseMax is the size in bytes up to which a HyperLogLog stays sparse
	// (hll-sparse-max-bytes).
	HLLSparseMax int
	// SanitizeDump is the value of sanitize-dump-payload: "no", "yes" or "clients". It selects which
	// RESTORE payloads are validated in depth.
	SanitizeDump string
	// LazyExpire and LazyServerDel make replicas get UNLINK instead of DEL for a key that has
	// expired, or that another command has deleted (lazyfree-lazy-expire,
	// lazyfree-lazy-server-del).
	LazyExpire, LazyServerDel bool
	// SharedIntegers says whether OBJECT REFCOUNT shows small integers as shared. Redis does not
	// share them if each value needs an access clock of its own (maxmemory with an LRU or LFU
	// policy).
	SharedIntegers bool
	// SkipChecksum lets RESTORE accept payloads with a wrong checksum (DEBUG
	// SET-SKIP-CHECKSUM-VALIDATION).
	SkipChecksum bool
	// FieldExpiry returns an error if hash fields may not get a time to live, because a replica could not
	// apply that. It never refuses a command that is being replayed. Nil allows everything.
	FieldExpiry func(replaying bool) error
}

// AllowFieldExpiry reports whether the command may give a hash field a time to live. If not, it replies
// with the reason. A handler calls it before it changes anything, and only if a field does get a time to
// live: the first call raises the group's feature level.
func (c *Ctx) AllowFieldExpiry() bool {
	if c.Options == nil || c.Options.FieldExpiry == nil {
		return true
	}
	err := c.Options.FieldExpiry(c.Replaying)
	if err != nil {
		c.Err(err.Error())
	}
	return err == nil
}

// deletion returns the name of the command that deletes a key on replicas.
func deletion(lazy bool) []byte {
	if lazy {
		return wordUnlink
	}
	return wordDel
}
