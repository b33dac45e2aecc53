package protocol

import (
	"crypto/sha256"
	"encoding/hex"
)

// LinkOwner returns the end of the IDs of a proxy's links. It stands for the proxy's own user or, with a token, for
// its key. The owner is part of the ID so that the next master knows it too.
func LinkOwner(user, password string) string {
	if user == TokenUser {
		user += password
	} else if user == GroupUser { // links keep their owner when a proxy is reloaded from or to 0.2.0
		user = "default"
	}
	return LinkAlias(user)[:8]
}

// LinkAlias returns the name of a link for proxies that must not learn its ID, with which LINKPOS shows replies.
func LinkAlias(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:12])
}
