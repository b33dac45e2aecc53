package settings

import (
	"errors"
	"slices"
	"strings"

	"holdfast/conf"
)

var errNotAtEndpoint = errors.New("it would not take effect at this endpoint: change it in holdfast.toml or the proxy's file, and reload. " +
	"Renewed certificate files need no command. To change a node, send this to the node's own port")

// Refusal returns the error reply for the names and values of a CONFIG SET that seems to change how clients reach the
// endpoint, or "". The master would answer OK and change only itself, which may also cut it off from its group.
func (s *Settings) Refusal(pairs [][]byte) string {
	for i := 0; i+1 < len(pairs); i += 2 {
		name := strings.ToLower(string(pairs[i]))
		isTLS := strings.HasPrefix(name, "tls-") && conf.Lookup(conf.Node, name) != nil
		if isTLS || slices.Contains([]string{"port", "bind", "protected-mode"}, name) || name == "requirepass" && s.startup.RequirePass != "" {
			return "ERR " + (&conf.SetError{Name: name, Err: errNotAtEndpoint}).Error()
		}
	}
	return ""
}
