package aggregate

import (
	"strconv"

	"holdfast/backend/resp"
)

// MemoryStats merges the replies of a cluster's masters to MEMORY STATS.
func MemoryStats(replies []Reply, proto int) []byte {
	values := make([]resp.Value, len(replies))
	for i, r := range replies {
		values[i] = r.Value
	}
	return AppendValue(nil, proto, mergeMaps(values))
}

// mergeMaps returns a map with every name that occurs in any of the given maps.
func mergeMaps(all []resp.Value) resp.Value {
	var names []resp.Value
	byName := map[string][]resp.Value{}
	for _, m := range all {
		for i := 0; i+1 < len(m.Elems); i += 2 {
			name := m.Elems[i]
			if byName[name.Text] == nil {
				names = append(names, name)
			}
			byName[name.Text] = append(byName[name.Text], m.Elems[i+1])
		}
	}
	merged := resp.Value{Kind: '%'}
	for _, name := range names {
		merged.Elems = append(merged.Elems, name, mergeStatistic(name.Text, byName[name.Text]))
	}
	return merged
}

func mergeStatistic(name string, values []resp.Value) resp.Value {
	merged := values[0]
	if merged.Elems != nil {
		return mergeMaps(values)
	}
	merged.Text = ruleFor("Memory", name)(resp.Value{Elems: values}.Strings())
	merged.Int, _ = strconv.ParseInt(merged.Text, 10, 64) // used only if the value is an integer
	return merged
}
