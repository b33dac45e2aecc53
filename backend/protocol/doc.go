// Package protocol encodes and decodes HOLDFAST, the protocol by which sentinels and proxies talk to nodes.
// Package backend documents what each request asks of a node; this package knows only the wire format.
//
//	frame.go    push frames, which a node puts between the replies to a proxy
//	link.go     a proxy's requests on the data port, and their replies
//	hello.go    HELLO: a node's identity and capabilities
//	request.go  sentinels' requests on the control port (PROBE, SEAL, PROMOTE …)
//	probe.go    the replies to PROBE and SEAL
//	refusal.go  the errors that a node refuses requests with
//	sentinel.go requests from nodes and proxies to sentinels
//
// Every message has an encoder and a decoder side by side. Encoders append to a buffer, and allocate nothing
// but that buffer's growth; the push frames, which are on the request path, are decoded without allocations
// too.
//
// Nodes, sentinels and proxies of different releases understand each other by three rules:
//
//  1. A decoder skips fields and arguments that it does not know.
//  2. A field that was added after the first release may be missing, and is then decoded as its zero value.
//     Any other field that is missing makes the reply invalid: a sentinel
//     must not choose a master from an incomplete reply.
//  3. A request that not every node understands is sent only to nodes that name the
//     capability in their reply to HELLO (HelloReply.Can).
//
// The package does no I/O and decides nothing.
//
// # Terms
//
// The node, the sentinel and the proxy all use these words of the protocol:
//
//   - An epoch is the term of one master. Its number rises with each change of master.
//   - SEAL is the first request of a failover. The node promises to acknowledge no more writes of older epochs, and
//     reports how much data it has.
//   - An incarnation is the ID of a node's copy of the data. It changes whenever the node may have lost writes.
//   - The holders are the replicas whose acknowledgements count. They are listed by incarnation.
//   - A lease is the sentinels' permission for a master to serve for a limited time. The master needs one only while
//     no replica has to acknowledge writes.
//   - A founding is the random ID of the sentinels' raft log. It changes when they bootstrap a new log.
//   - A link is a proxy's connection to a node, on which the node numbers the requests.
package protocol
