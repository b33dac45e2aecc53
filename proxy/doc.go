// Package proxy implements the endpoint that applications connect to. It serves a Holdfast group, a fixed
// master, the servers behind Redis Sentinel, or a Redis or Valkey Cluster.
//
// This package is the process: it starts, listens, reloads and stops. New connects the packages that do the work.
//
//   - internal/engine is the request path: all that an event loop owns.
//   - internal/discovery finds the shards. It leaves the decisions about Redis Sentinel and clusters to
//     internal/redissentinel and internal/cluster, and turns announced addresses into those to dial
//     (internal/address).
//   - internal/monitor polls the nodes, and judges whether the masters can be used.
//   - internal/functions gives the new masters of a cluster the functions of the others.
//   - internal/settings keeps the configuration, with the values that clients have set.
//   - internal/report serves metrics, conditions and the status page (internal/statuspage).
//   - internal/reload carries listeners and clients from one process to the next.
//   - internal/nodeconn has the blocking connections of background goroutines, which internal/tasks owns.
//
// The other packages under internal are pure decisions and data structures.
//
// # Limits
//
//   - In a cluster, the requests of one pipeline for different keys may take effect in any order.
//   - If the proxy itself dies, a client that retries may apply a write twice.
//   - A read through one proxy may miss a write that another proxy has acknowledged.
//   - Requests can fail. docs/guarantees.md lists the errors and what each implies about the outcome.
package proxy
