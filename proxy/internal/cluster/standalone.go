package cluster

import (
	"strconv"
	"strings"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/aggregate"
)

// A client library that detects a cluster or replicas connects to their nodes and bypasses the proxy. So
// the replies that such libraries examine describe a standalone master and name no node.

// clusterDisabled is a standalone server's error for cluster commands. Libraries compare the whole text.
const clusterDisabled = "ERR This instance has cluster support disabled"

var standaloneFields = map[string]string{
	"redis_mode": "standalone", "server_mode": "standalone", "cluster_enabled": "0", "role": "master",
}

// standaloneInfo merges the masters' replies to INFO.
func standaloneInfo(req Request, replies []Reply) []byte {
	var b strings.Builder
	inClusterInfo := false // a standalone Valkey leaves this section empty
	for line := range strings.Lines(aggregate.ShardsInfo(parsed(replies))) {
		name, _, isField := resp.CutInfoLine(line)
		if line[0] == '#' {
			inClusterInfo = strings.TrimSpace(line) == "# Cluster Info"
		} else if inClusterInfo && isField {
			continue
		}
		if value, ok := standaloneFields[name]; ok {
			b.WriteString(name + ":" + value + "\r\n")
		} else if !namesNode(name) {
			b.WriteString(line)
		}
	}
	if req.Missing > 0 {
		b.WriteString("\r\n# Incomplete\r\nmissing_shards:" + strconv.Itoa(req.Missing) + "\r\n")
	}
	return resp.AppendVerbatim(nil, req.Proto, "txt", b.String())
}

// namesNode reports whether an INFO field, such as slave0, holds the address of another node.
func namesNode(field string) bool {
	return strings.TrimRight(field, "0123456789") == "slave" || field == "master_host" || field == "master_port"
}

// standaloneRole turns a node's reply to ROLE into that of a master without replicas.
func standaloneRole(_ Request, replies []Reply) []byte {
	var offset int64
	if role := replies[0].value().Elems; len(role) > 1 {
		offset = role[1].Int
	}
	b := resp.AppendBulkString(resp.AppendArray(nil, 3), "master")
	return resp.AppendArray(resp.AppendInt(b, offset), 0)
}

// standaloneConfig turns cluster-enabled off in a node's reply to CONFIG GET.
func standaloneConfig(req Request, replies []Reply) []byte {
	v := replies[0].value()
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if strings.EqualFold(v.Elems[i].Text, "cluster-enabled") {
			v.Elems[i+1].Text = "no"
		}
	}
	return aggregate.AppendValue(nil, req.Proto, v)
}
