package route

import "holdfast/backend/command"

// IsScript reports whether a command runs a script or function that may write. cmd may be nil.
func IsScript(cmd *command.Command) bool {
	return cmd != nil && (cmd.Name == "eval" || cmd.Name == "evalsha" || cmd.Name == "fcall")
}

// ChangesDataAlone reports whether a command's only possible effect is to modify data. Other commands
// publish messages or change server state. cmd may be nil.
func ChangesDataAlone(cmd *command.Command) bool {
	return cmd != nil && (cmd.Has(command.Write) && cmd.Name != "migrate" || cmd.Full == "exec" || IsScript(cmd))
}

// SendsMessage reports whether cmd is PUBLISH or SPUBLISH. cmd may be nil.
func SendsMessage(cmd *command.Command) bool {
	return cmd != nil && (cmd.Full == "publish" || cmd.Full == "spublish")
}

// ReadsNoKeys reports whether a command concerns only its connection. CLIENT CACHING does not count: sent
// again without the write behind it, it would apply to another request. cmd may be nil.
func ReadsNoKeys(cmd *command.Command) bool {
	if cmd == nil {
		return false
	}
	k := ClassOf(cmd)
	return k == Subscribe || k == Tracking || k == Caching && cmd.Full != "client|caching" || cmd.Full == "ping"
}

// prerequisites omits UNWATCH, SUBSCRIBE, MONITOR and CLIENT NO-TOUCH. Without one of those, a later request may fail,
// but it reads and writes nothing else.
var prerequisites = words(`select auth hello reset quit multi discard watch client|reply client|tracking client|caching`)

// IsPrerequisite reports whether a command decides what the later requests of its connection mean: their database, user
// or protocol, their transaction, or whether they are answered and tracked. cmd may be nil.
func IsPrerequisite(cmd *command.Command) bool {
	return cmd != nil && ClassOf(cmd) >= SessionControl && prerequisites[cmd.Full] // the class spares most commands the lookup
}

// ConcernsSettings reports whether a command shows or changes no data, but users, settings or their logs. A master
// does not replicate such replies, because they may contain secrets. cmd may be nil.
func ConcernsSettings(cmd *command.Command) bool {
	return cmd != nil && cmd.Parent != nil && (cmd.Parent.Name == "acl" || cmd.Parent.Name == "config" || cmd.Parent.Name == "slowlog")
}
