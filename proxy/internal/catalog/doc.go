// Package catalog describes the commands that a server has and package command lacks: those of modules
// and of newer versions, and renamed ones. It builds the descriptions from replies to COMMAND INFO.
//
// A learned command is an ordinary command.Command with its own name, flags and key positions. It borrows
// the ID of a built-in command that is routed in the same way, its model, so that the proxy's tables by
// ID apply to it.
//
// COMMAND does not say whether a command keeps state in its connection, or which argument is a timeout.
package catalog
