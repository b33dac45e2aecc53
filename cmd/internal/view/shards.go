package view

import (
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// Shard is a master and its replicas, as a proxy sees them.
type Shard struct {
	ID           string   `json:"id"` // the proxy's number for the shard, as in its metrics
	Master       string   `json:"master"`
	Serving      bool     `json:"serving"`
	Slots        int      `json:"slots"`
	Moving       int      `json:"moving"`
	Replicas     []string `json:"replicas"`
	ReplicasDown []string `json:"replicasDown"`
}

// parseShards reads the shards from a reply to INFO proxy.
func parseShards(info resp.Info) (all []Shard) {
	for {
		line, found := info["shard"+strconv.Itoa(len(all))]
		if !found {
			return all
		}
		fields := map[string]string{}
		for field := range strings.SplitSeq(line, ",") {
			name, value, _ := strings.Cut(field, "=")
			fields[name] = value
		}
		s := Shard{ID: fields["id"], Master: fields["master"], Serving: fields["serving"] == "1",
			Replicas: strings.Fields(fields["replicas"]), ReplicasDown: strings.Fields(fields["replicas_down"])}
		s.Slots, _ = strconv.Atoi(fields["slots"])
		s.Moving, _ = strconv.Atoi(fields["moving"])
		all = append(all, s)
	}
}
