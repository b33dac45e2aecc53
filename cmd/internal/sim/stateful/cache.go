package stateful

import (
	"slices"

	"holdfast/backend/resp"
)

// cache checks that a tracked key is invalidated after it has changed, singly or by a flush.
func cache(v *visit) {
	key, cached := v.key("value"), false
	writer := v.dial(nil)
	reader := v.dial(func(push resp.Value) {
		if keys := push.Elems[1]; keys.Null || slices.Contains(keys.Strings(), key) {
			cached = false
		}
	})
	mode := oneOf(v.r, nil, []any{"OPTIN"}, []any{"BCAST", "PREFIX", key})
	reader.do(append([]any{"CLIENT", "TRACKING", "ON"}, mode...)...)
	for v.next() {
		if slices.Contains(mode, "OPTIN") {
			reader.do("CLIENT", "CACHING", "YES")
		}
		reader.do("GET", key)
		cached = true
		v.pause()
		writer.do("INCR", key)
		v.expect(reader.awaitPush(func() bool { return !cached }), "%s has changed, but CLIENT TRACKING ON %v has not invalidated it", key, mode)
	}
}
