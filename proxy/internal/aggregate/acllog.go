package aggregate

import (
	"cmp"
	"slices"
	"strconv"

	"holdfast/backend/resp"
)

// ACLLog merges the replies of a cluster's masters to ACL LOG. It returns the newest limit entries.
func ACLLog(replies []Reply, limit, proto int) []byte {
	var entries []resp.Value
	for _, r := range replies {
		entries = append(entries, r.Elems...)
	}
	slices.SortStableFunc(entries, func(a, b resp.Value) int { return cmp.Compare(ageOf(a), ageOf(b)) })
	return AppendValue(nil, proto, resp.Value{Kind: '*', Elems: entries[:min(max(limit, 0), len(entries))]})
}

func ageOf(entry resp.Value) float64 {
	seconds, _ := strconv.ParseFloat(entry.Pairs()["age-seconds"].Text, 64)
	return seconds
}
