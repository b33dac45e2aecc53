package command

// channelUse gives the position of the channels among a command's arguments.
type channelUse struct {
	count    int // number of channel arguments after the command name; 0 means all arguments
	patterns bool
}

// channelUses lists the commands that publish or subscribe. Unsubscribing needs no permission (db.c,
// commands_with_channels).
var channelUses = map[string]channelUse{
	"publish": {count: 1}, "spublish": {count: 1},
	"subscribe": {}, "ssubscribe": {}, "psubscribe": {patterns: true},
}

// HasChannels reports whether the command can name channels that it publishes or subscribes to.
func (c *Command) HasChannels() bool {
	_, ok := channelUses[c.Full]
	return ok
}

// Channels calls visit with the index of each channel that a request publishes or subscribes to, and whether
// it is a pattern. args is a complete request with valid arity.
func (c *Command) Channels(args [][]byte, visit func(i int, pattern bool)) {
	use, ok := channelUses[c.Full]
	if !ok {
		return
	}
	end := len(args)
	if use.count > 0 {
		end = 1 + use.count
	}
	for i := 1; i < end; i++ {
		visit(i, use.patterns)
	}
}
