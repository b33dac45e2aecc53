// Package reload defines what two proxy processes say to each other in a reload, and carries it between them.
// Every release reads and writes these messages as JSON, so a field must keep its name and meaning.
//
// In a handover, a process with a new binary or configuration replaces this one without disconnecting its
// clients. The two communicate over a Unix socket. The rules:
//
//  1. The next process receives the listeners first, but accepts no client until it can serve
//     (Ready). If it fails before that, nothing has changed.
//  2. Only one process uses a connection at a time. A client moves to the new process when it has no unanswered
//     requests, except possibly one blocking command on its own connection to the master. That connection moves too,
//     with its WATCH, subscriptions and tracking; if it uses TLS, the old process relays its traffic. Clients that
//     depend on each other move together (BatchItem).
//  3. The old process keeps a client until the new one confirms that it has taken the client. Without
//     that confirmation, the old process resumes serving it.
//  4. While both have clients, neither knows which writes the other has acknowledged, so the master
//     serves all reads.
//  5. A client that cannot move is closed after its last reply, as in a shutdown. This applies to TLS
//     clients and to state that the next process does not understand.
//  6. If the old process holds requests for a fixed master that no longer serves, it sends them to the master
//     of the next process. Otherwise their clients could not move before hold-timeout.
//  7. If the back end changes, subscribers are closed, because other processes may have published there already.
//     A former fixed master takes PUBLISH even as a replica, so they are closed again after hold-timeout, by when
//     the other proxies must have left it. Between fixed masters, and to or from a cluster, subscriber-gaps decides.
package reload
