package api

import (
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// commandCommand handles COMMAND COUNT, LIST, and DOCS with names. Other forms return an empty reply.
func commandCommand(c *conn, args [][]byte) {
	switch sub := strings.ToUpper(string(first(args))); {
	case sub == "COUNT":
		c.out = resp.AppendInt(c.out, int64(len(commands)))
	case sub == "LIST" && len(args) == 1:
		var names []string
		for _, cmd := range known() {
			names = append(names, cmd.Full)
		}
		c.bulks(names)
	case sub == "DOCS":
		c.commandDocs(stringsOf(args[1:]))
	default:
		c.out = resp.AppendArray(c.out, 0)
	}
}

// commandDocs replies with the summaries of those named commands that a sentinel shares with a node.
// SENTINEL HELP describes the others.
func (c *conn) commandDocs(names []string) {
	shown := slices.DeleteFunc(known(), func(cmd *command.Command) bool {
		named := slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, cmd.Full) })
		return !named || command.Named(cmd.Full) != cmd
	})
	c.out = resp.AppendMap(c.out, c.proto, len(shown))
	for _, cmd := range shown {
		d := command.Documentation()[cmd.Full]
		c.out = resp.AppendBulkString(c.out, cmd.Full)
		c.instance(instance{{"summary", d.Summary}, {"since", d.Since}, {"group", d.Group}})
	}
}
