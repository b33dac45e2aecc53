package proxy

// SetMachine names the raft ID of the sentinel with which this proxy leaves the group. It must be called before Run.
func (p *Proxy) SetMachine(id string) { p.source.Member.Machine, p.source.Member.Sidecar = id, false }

// StoreSentinels names a file in which the proxy keeps the sentinels that it learns, for its next start. The file need
// not be writable. StoreSentinels must be called before Run.
func (p *Proxy) StoreSentinels(file string) { p.source.File = file }
