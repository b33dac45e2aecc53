package protocol

// ProxyMember is what a proxy adds as JSON to HOLDFAST WATCH at a sentinel with CapRelease030, to be recorded as a
// member of the group. It then answers each topology with PING, so that a proxy that hangs is noticed.
type ProxyMember struct {
	ID      string `json:"id"` // the same after a restart; also the last word of Outage.Witness
	Zone    string `json:"zone,omitempty"`
	Machine string `json:"machine,omitempty"` // the raft ID of its machine, under `holdfast serve`
	Sidecar bool   `json:"sidecar,omitempty"` // it is replaced rather than restarted, as a container is
}

// KindProxyPlain is the Condition.Kind that a sentinel with tls-group-optional reports while a proxy has no TLS.
const KindProxyPlain = "proxy-plain"
