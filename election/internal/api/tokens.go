package api

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
)

var isTokenName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$`).MatchString

// hashOf needs no salt, because secrets and keys are random.
func hashOf(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret))) }

// tokenCommand handles SENTINEL TOKEN.
func tokenCommand(c *conn, args [][]byte) {
	g, words := c.group(args[1]), stringsOf(args[2:])
	switch sub := strings.ToUpper(string(args[0])); {
	case g == nil:
	case sub == "CREATE" && (len(words) == 2 || len(words) == 3 && strings.EqualFold(words[2], "REUSABLE")):
		c.createToken(g.Name, words[0], words[1], len(words) == 3)
	case sub == "LIST" && len(words) == 0:
		c.listTokens(g)
	case sub == "REVOKE" && len(words) == 1:
		if c.changeTokens(g.Name, &group.Revoke{Name: words[0]}, func(g *group.Group) bool { return g.Tokens[words[0]].ID == "" }) {
			c.ok()
		}
	default:
		c.fail("ERR unknown subcommand or wrong number of arguments for 'sentinel|token'. Try SENTINEL HELP.")
	}
}

// createToken replies with a new token. Its secret goes nowhere else.
func (c *conn) createToken(groupName, name, milliseconds string, reusable bool) {
	s := c.server
	lifetime, err := strconv.ParseUint(milliseconds, 10, 43) // more would overflow a Duration
	switch {
	case !isTokenName(name):
		c.fail("ERR a token's name has up to 32 letters, digits and . - _, and begins with a letter or a digit")
	case err != nil:
		c.fail("ERR the token's lifetime must be a number of milliseconds, or 0 for no limit")
	case s.GroupTLS == nil:
		c.fail("ERR tokens need tls-group-ca, since a proxy's certificate comes from that CA: make a file with holdfast ca create, and give it to every machine")
	case s.Settings.Config().TLS.GroupOptional:
		c.fail("ERR tokens need TLS on all links: wait until every machine has tls-group-ca, and remove tls-group-optional if you have set it")
	default:
		token := protocol.JoinToken{Group: groupName, ID: name + "." + rand.Text()[:16], Secret: rand.Text(), CA: groupca.Fingerprint(s.CA().Certificate())}
		record := group.Token{ID: token.ID, Hash: hashOf(token.Secret), Reusable: reusable}
		if lifetime > 0 {
			record.Expires = time.Now().Add(time.Duration(lifetime) * time.Millisecond).UTC()
		}
		if c.changeTokens(groupName, &group.Grant{Token: record}, func(g *group.Group) bool { return g.HasToken(token.ID) }) {
			token.Sentinels = s.Machine.State().SentinelAddrs()
			c.out = resp.AppendBulkString(c.out, token.Encode())
		}
	}
}

// listTokens replies with each token's state, and the hosts from which its proxies are connected to this sentinel.
func (c *conn) listTokens(g *group.Group) {
	hosts := map[string][]string{}
	c.server.mu.Lock()
	for peer := range c.server.conns {
		if id := peer.bearer.Token; id != "" {
			hosts[id] = append(hosts[id], peer.remoteHost())
		}
	}
	c.server.mu.Unlock()
	c.out = resp.AppendArray(c.out, len(g.Tokens))
	for _, name := range slices.Sorted(maps.Keys(g.Tokens)) {
		t, state, expires := g.Tokens[name], "unused", "never"
		if !t.Expires.IsZero() {
			expires = t.Expires.Format(time.RFC3339)
		}
		switch {
		case t.UsedBy != "":
			state, expires = "used", ""
		case t.Expired(time.Now()):
			state = "expired"
		case t.Reusable:
			state = "reusable"
		}
		slices.Sort(hosts[t.ID])
		c.instance(instance{{"name", name}, {"state", state}, {"expires", expires}, {"hosts", strings.Join(slices.Compact(hosts[t.ID]), ",")}})
	}
}

// changeTokens has the leader commit a command, and waits until it is applied here. It replies only if that fails.
func (c *conn) changeTokens(name string, cmd group.Command, applied func(*group.Group) bool) bool {
	body, _ := json.Marshal(cmd) // no field can fail to marshal
	at := len(c.out)
	if c.forwardIfKnown(protocol.CapRelease030, "TOKEN", name, group.KindOf(cmd), string(body)); string(c.out[at:]) != "+OK\r\n" {
		return false
	}
	c.out = c.out[:at]
	c.await(func(s *group.State) bool { return s.Groups[name] != nil && applied(s.Groups[name]) })
	return true
}

// leadToken handles HOLDFAST LEAD TOKEN. It checks before it commits, so that strangers cannot grow the log, and
// a mistaken revocation neither raises the feature level nor stores a secret.
func (s *Server) leadToken(name, kind string, body []byte) error {
	cmd := map[string]group.Command{"grant": new(group.Grant), "redeem": new(group.Redeem), "revoke": new(group.Revoke)}[kind]
	if cmd == nil || json.Unmarshal(body, cmd) != nil {
		return fmt.Errorf("invalid request about a token: %.32q", kind)
	}
	if s.Raft.Leader() != s.ID {
		return consensus.ErrNotLeader
	}
	g := s.Machine.State().Groups[name]
	if r, is := cmd.(*group.Redeem); is {
		if commit, err := r.Check(g, time.Now()); !commit {
			return err
		}
	}
	if g == nil {
		return ErrNoSuchMaster
	}
	if r, is := cmd.(*group.Revoke); is && (g.TokensVersion == 0 || !isTokenName(r.Name)) {
		return group.ErrNoSuchToken
	}
	return s.Leader.Commit(name, cmd)
}
