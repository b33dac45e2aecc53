package protocol

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
)

const (
	// TokenUser is the user as which a proxy that joined with a token logs in at the nodes. No ACL user has a space
	// in its name.
	TokenUser = "holdfast token"
	// BadToken is the code of an error reply that refuses a token for good.
	BadToken = "BADTOKEN"

	tokenPrefix = "hf1_"
)

// TokenName returns the name in a token's ID. An ID is the name, a dot and a random text, so that a new token with
// the name of a revoked one does not admit its proxies.
func TokenName(id string) string { return id[:max(0, strings.LastIndexByte(id, '.'))] }

// JoinToken is all that a proxy needs to join a group. No field has a space.
type JoinToken struct {
	Group, ID, Secret string
	CA                string // fingerprint of the CA, by which the proxy recognizes a sentinel before it sends the secret
	Sentinels         []string
}

// Encode returns the token as one word that needs no quoting. A checksum reveals mistakes in copying it.
func (t JoinToken) Encode() string {
	b := []byte(strings.Join(append([]string{t.Group, t.ID, t.Secret, t.CA}, t.Sentinels...), " "))
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// ParseJoinToken is the inverse of Encode. It ignores white space, since terminals wrap long words. Its errors do not
// quote the text.
func ParseJoinToken(text string) (JoinToken, error) {
	text = strings.Join(strings.Fields(text), "")
	body, ok := strings.CutPrefix(text, tokenPrefix)
	if !ok {
		return JoinToken{}, errors.New("this is not a token, which begins with " + tokenPrefix + ": give what holdfast token create has printed, or name its file with join-file")
	}
	b, _ := base64.RawURLEncoding.DecodeString(body) // the comparison below finds any damage
	if f := strings.Fields(string(b[:max(0, len(b)-crc32.Size)])); len(f) > 4 {
		if t := (JoinToken{f[0], f[1], f[2], f[3], f[4:]}); t.Encode() == text {
			return t, nil
		}
	}
	return JoinToken{}, errors.New("the token is mistyped or incomplete: copy all that holdfast token create has printed")
}

// JoinReply is a sentinel's reply to HOLDFAST JOIN, as JSON.
type JoinReply struct {
	Chain     [][]byte `json:"chain"` // the proxy's certificate and its intermediates
	CAs       [][]byte `json:"cas"`   // the certificates of the trusted CAs
	Sentinels []string `json:"sentinels"`
	Stamp     string   `json:"stamp"` // changes with CAs and Sentinels; a request that names the current one is answered OK
}
