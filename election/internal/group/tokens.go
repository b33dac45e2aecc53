package group

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// maxTokens bounds the list that the nodes are sent.
const maxTokens = 1000

// ErrNoSuchToken is the error of Revoke for an unknown name.
var ErrNoSuchToken = errors.New("no token has that name: holdfast token list shows the names")

// Token lets proxies join the group. Those that have joined are admitted for as long as the record exists.
type Token struct {
	ID       string    `json:"id"`               // see protocol.TokenName
	Hash     string    `json:"hash"`             // of the secret
	Expires  time.Time `json:"expires,omitzero"` // when the secret stops admitting new proxies; zero: never
	Reusable bool      `json:"reusable,omitempty"`
	UsedBy   string    `json:"used_by,omitempty"` // hash of the key of the one proxy, unless the token is reusable
}

// HasToken reports whether the token with this ID exists. g may be nil.
func (g *Group) HasToken(id string) bool {
	return g != nil && id != "" && g.Tokens[protocol.TokenName(id)].ID == id
}

// TokenIDs returns the IDs of the tokens that are not revoked, sorted.
func (g *Group) TokenIDs() (ids []string) {
	for _, t := range g.Tokens {
		ids = append(ids, t.ID)
	}
	slices.Sort(ids)
	return ids
}

// Expired reports whether the secret no longer admits new proxies.
func (t Token) Expired(now time.Time) bool { return !t.Expires.IsZero() && now.After(t.Expires) }

// editTokens returns the group's tokens for a change. Other entries share the map instead of copying it.
func (t *turn) editTokens() map[string]Token {
	tokens := map[string]Token{}
	maps.Copy(tokens, t.g.Tokens)
	t.g.Tokens = tokens
	return tokens
}

// Grant adds a token.
type Grant struct {
	Token Token `json:"token"`
}

// Needs gates the command.
func (*Grant) Needs() protocol.FeatureLevel { return protocol.Release030Level }

func (c *Grant) apply(t *turn) error {
	name := protocol.TokenName(c.Token.ID)
	if _, exists := t.g.Tokens[name]; exists {
		return fmt.Errorf("a token named %s exists: choose another name, or revoke it first", name)
	}
	if len(t.g.Tokens) >= maxTokens {
		return fmt.Errorf("the group has %d tokens, which is the limit: revoke some, or let proxies share a reusable one", maxTokens)
	}
	t.editTokens()[name] = c.Token
	t.g.TokensVersion++
	return nil
}

// Redeem binds a token that is not reusable to the first proxy that presents its secret.
type Redeem struct {
	ID   string `json:"id"`
	Hash string `json:"hash"` // of the secret that the proxy presented
	By   string `json:"by"`   // hash of its key
}

// Needs gates the command.
func (*Redeem) Needs() protocol.FeatureLevel { return protocol.Release030Level }

// Check returns why the proxy may not join g, which may be nil. Otherwise it reports whether the command has to be
// committed first. The same proxy may ask again, since it may have missed the reply.
func (c *Redeem) Check(g *Group, now time.Time) (commit bool, err error) {
	name := protocol.TokenName(c.ID)
	if !g.HasToken(c.ID) {
		return false, cmp.Or(g.CheckRevoked(c.ID),
			fmt.Errorf("%s the token %s is of another group, or was revoked long ago: make a new one with holdfast token create", protocol.BadToken, name))
	}
	switch token := g.Tokens[name]; {
	case token.Hash != c.Hash:
		return false, fmt.Errorf("%s the secret of the token %s is wrong: copy the token again", protocol.BadToken, name)
	case token.UsedBy != "" && token.UsedBy == c.By:
		return false, nil
	case token.UsedBy != "":
		return false, fmt.Errorf("%s another proxy has used the token %s: give this one the dir of that proxy, "+
			"or make a new token with holdfast token create (with --reusable for several proxies)", protocol.BadToken, name)
	case token.Expired(now):
		return false, fmt.Errorf("%s the token %s expired at %s: make a new one with holdfast token create", protocol.BadToken, name, token.Expires.Format(time.RFC3339))
	default:
		return !token.Reusable, nil
	}
}

// CheckRevoked returns the refusal of a token that is known to be revoked. That a token is missing proves less, since
// a sentinel may lag behind. g may be nil.
func (g *Group) CheckRevoked(id string) error {
	if g == nil || !slices.Contains(g.RevokedTokens, id) {
		return nil
	}
	return fmt.Errorf("%s the token %s was revoked: make a new one with holdfast token create", protocol.BadToken, protocol.TokenName(id))
}

func (c *Redeem) apply(t *turn) error {
	commit, err := c.Check(t.g, t.at)
	if commit {
		name := protocol.TokenName(c.ID)
		token := t.g.Tokens[name]
		token.UsedBy = c.By
		t.editTokens()[name] = token
	}
	return err
}

// Revoke deletes a token. Sentinels and nodes then close the links of its proxies.
type Revoke struct {
	Name string `json:"name"`
}

// Needs gates the command.
func (*Revoke) Needs() protocol.FeatureLevel { return protocol.Release030Level }

func (c *Revoke) apply(t *turn) error {
	token, exists := t.g.Tokens[c.Name]
	if !exists {
		return ErrNoSuchToken
	}
	revoked := append(slices.Clip(t.g.RevokedTokens), token.ID)
	t.g.RevokedTokens = revoked[max(0, len(revoked)-maxTokens):]
	delete(t.editTokens(), c.Name)
	t.g.TokensVersion++
	return nil
}
