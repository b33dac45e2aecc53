package store

// The replication stream has expiry and eviction under these spellings, and a client's deletion never. Every replica
// and file keeps the spelling, and every reader ignores the case of a command's name.
const AutoDel, AutoUnlink, AutoHDel = "dEl", "uNlInK", "hDeL"

// IsAutomatic reports whether a command of the stream, given its name, stands for an expiry or an eviction.
func IsAutomatic(name []byte) bool {
	return string(name) == AutoDel || string(name) == AutoUnlink || string(name) == AutoHDel
}
