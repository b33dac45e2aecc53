package group

import (
	"maps"

	"holdfast/backend/protocol"
)

// Proxy is the record of a proxy. Package roster decides what is recorded.
type Proxy struct {
	protocol.ProxyMember
	Addr    string `json:"addr"` // for operators; only the host if the proxy has not named itself
	Version string `json:"version"`
	Token   string `json:"token,omitempty"`   // the ID of the token with which it has joined
	Plain   bool   `json:"plain,omitempty"`   // it connects to the sentinels without TLS
	Unnamed bool   `json:"unnamed,omitempty"` // it names no lasting ID, as up to 0.2.0, and is never committed
	GoneAt  int64  `json:"gone_at,omitempty"` // the Unix time at which the sentinels lost it; 0 until then
}

// Gone reports whether the sentinels have lost the proxy.
func (p Proxy) Gone() bool { return p.GoneAt != 0 }

// ViaToken is the Via with which a sentinel forwards the protocol.Outage of a token's proxy.
const ViaToken = "a token"

// Enroll is the command that adds, updates and deletes records of proxies.
type Enroll struct {
	Put  []Proxy  `json:"put,omitempty"`
	Drop []string `json:"drop,omitempty"` // IDs
}

// Needs returns the feature level that the command requires.
func (*Enroll) Needs() protocol.FeatureLevel { return protocol.Release030Level }

func (c *Enroll) apply(t *turn) error {
	proxies := map[string]Proxy{} // earlier states share the old map
	maps.Copy(proxies, t.g.Proxies)
	for _, id := range c.Drop {
		delete(proxies, id)
	}
	for _, p := range c.Put {
		proxies[p.ID] = p
	}
	if t.g.Proxies = proxies; len(proxies) == 0 {
		t.g.Proxies = nil // as after a snapshot
	}
	return nil
}
