package backend

// Crowd makes the node believe that the next snapshot does not fit in memory beside its data. Unlike
// LimitMemory it works in parallel tests, and with little data.
func (n *Node) Crowd() { n.upstream.Crowded.Store(true) }
