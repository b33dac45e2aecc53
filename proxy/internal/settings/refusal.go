package settings

import (
	"errors"
	"strings"

	"holdfast/conf"
)

var errNotAtEndpoint = errors.New("it would not take effect at this endpoint: change it in holdfast.toml or the proxy's file, and reload. " +
	"Renewed certificate files need no command. To change a node, send this to the node's own port")

// Refusal returns the error reply for the names and values of a CONFIG SET that seems to change the endpoint's TLS or its
// own password, or "". The master would answer OK and change only itself.
func (s *Settings) Refusal(pairs [][]byte) string {
	onlyNodesUseTLS := s.startup.TLS.Port == 0 && s.startup.TLS.Outgoing
	for i := 0; i+1 < len(pairs); i += 2 {
		name := strings.ToLower(string(pairs[i]))
		own, _ := s.Loaded.Value(name)
		renews := strings.HasSuffix(name, "-file") && own == string(pairs[i+1]) // the proxy watches that file itself
		changesTLS := strings.HasPrefix(name, "tls-") && conf.Lookup(conf.Node, name) != nil && !onlyNodesUseTLS && !renews
		if changesTLS || name == "requirepass" && own != "" {
			return "ERR " + (&conf.SetError{Name: name, Err: errNotAtEndpoint}).Error()
		}
	}
	return ""
}
