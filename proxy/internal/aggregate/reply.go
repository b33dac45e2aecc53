package aggregate

import (
	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// Reply is one node's reply to a command.
type Reply struct {
	Index   int  // the node's index among the group's sorted addresses, or among the cluster's masters
	Replica bool // only the node's reads count, because its master reports the writes
	resp.Value
}

// replicasServe reports whether the proxy may route a request to a replica.
func replicasServe(cmd *command.Command, args [][]byte) bool {
	k := route.ClassOfRequest(cmd, args)
	return k == route.Read || k == route.Scan
}

// isServedByReplicas reports whether the proxy may route the command to a replica. name is spelled as
// in INFO commandstats.
func isServedByReplicas(name string) bool {
	cmd := command.Named(name)
	return cmd != nil && replicasServe(cmd, [][]byte{[]byte(name)})
}

// AppendValue appends a parsed reply of numbers, texts, errors, nulls, arrays and maps.
func AppendValue(b []byte, proto int, v resp.Value) []byte {
	if v.Null {
		return resp.AppendNull(b, proto)
	}
	switch v.Kind {
	case '+':
		return resp.AppendSimple(b, v.Text)
	case '-':
		return resp.AppendError(b, v.Text)
	case ',':
		return resp.AppendDouble(b, proto, []byte(v.Text))
	case ':':
		return resp.AppendInt(b, v.Int)
	case '*':
		b = resp.AppendArray(b, len(v.Elems))
	case '%':
		b = resp.AppendMap(b, proto, len(v.Elems)/2)
	default:
		return resp.AppendBulkString(b, v.Text)
	}
	for _, e := range v.Elems {
		b = AppendValue(b, proto, e)
	}
	return b
}
