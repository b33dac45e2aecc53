package acl

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"holdfast/backend/command"
)

// Proof returns an HMAC of the given words, keyed with the group ID and the password, if there is one.
// It proves that the sender knows both without revealing either.
func Proof(group, password string, words ...string) string {
	if password != "" {
		password = hash(password)
	}
	return proof(group, password, words)
}

func proof(group, hash string, words []string) string {
	m := hmac.New(sha256.New, []byte(group+" "+hash))
	for _, w := range words {
		fmt.Fprintf(m, "%d:%s,", len(w), w)
	}
	return hex.EncodeToString(m.Sum(nil))
}

// maxProofs is the maximum number of HMACs that Users.Proofs returns.
const maxProofs = 64

// Proofs returns HMACs of the given words, as computed by Proof: first with an empty password, then
// with each password of each enabled user who may run command c, up to maxProofs in all.
func (u *Users) Proofs(c *command.Command, group string, words ...string) []string {
	all := []string{proof(group, "", words)}
	for _, user := range append([]*User{u.component}, u.All()...) {
		r := user.effective()
		if !r.enabled || !user.Check(c, nil).OK() {
			continue
		}
		for _, hash := range r.passwords {
			if p := proof(group, hash, words); len(all) < maxProofs && !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
	}
	return all
}
