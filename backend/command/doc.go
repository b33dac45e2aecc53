// Package command holds the static metadata of all Redis 7.2 and Holdfast commands: arity, flags, categories
// and key positions. Nodes use it to validate requests, and proxies to route them.
//
// The package does not know which commands a node implements.
package command
