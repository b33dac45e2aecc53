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

// GroupACLLog merges the complete ACL logs of a group's nodes, and returns the newest limit entries. Similar denials
// within a minute become one entry, as at one server. A replica's entry IDs get its index in their upper bits.
func GroupACLLog(replies []Reply, limit, proto int) []byte {
	var all, merged []resp.Value
	for _, r := range replies {
		for _, e := range r.Elems {
			e.Kind, field(e, "age-seconds").Kind = '%', ',' // replicas are asked in RESP2
			if r.Replica {
				field(e, "entry-id").Int += int64(r.Index+1) << 32
			}
			all = append(all, e)
		}
	}
	updated := func(e resp.Value) int64 { return field(e, "timestamp-last-updated").Int }
	slices.SortStableFunc(all, func(a, b resp.Value) int { return cmp.Compare(updated(b), updated(a)) })
	latest := map[[4]string]resp.Value{}
	for _, e := range all {
		kind := [4]string{field(e, "reason").Text, field(e, "context").Text, field(e, "object").Text, field(e, "username").Text}
		newer, found := latest[kind]
		created := field(newer, "timestamp-created")
		if !found || created.Int-updated(e) > 60_000 {
			latest[kind], merged = e, append(merged, e)
			continue
		}
		field(newer, "count").Int += field(e, "count").Int
		if at := field(e, "timestamp-created").Int; at < created.Int {
			created.Int, field(newer, "entry-id").Int = at, field(e, "entry-id").Int
		}
	}
	return AppendValue(nil, proto, resp.Value{Kind: '*', Elems: merged[:min(max(limit, 0), len(merged))]})
}

// field returns a value of an entry, so that it can be changed, or a new one if the entry lacks it.
func field(entry resp.Value, name string) *resp.Value {
	for i := 0; i+1 < len(entry.Elems); i += 2 {
		if entry.Elems[i].Text == name {
			return &entry.Elems[i+1]
		}
	}
	return new(resp.Value)
}
