package aof

import (
	"slices"
	"strconv"
	"strings"
)

// heldWrite is a command that a DiscardedFile has not encoded yet.
type heldWrite struct {
	db, size int
	words    []string
}

// spareLiveKey makes command w of the stream conditional if its deadline has passed, because a replay would delete a
// key that was renewed elsewhere. A value then replaces nothing, and a deadline alone ends only what would otherwise
// live forever. The recent writes that would clear the renewed time to live before that are changed in place.
func spareLiveKey(db int, w []string, recent []heldWrite, now int64) []string {
	is := strings.EqualFold
	passed := func(i int) bool {
		at, _ := strconv.ParseInt(w[i], 10, 64)
		return 0 < at && at <= now
	}
	switch pxat := option(w, 3, "PXAT"); {
	case is(w[0], "SET") && pxat > 0 && pxat+1 < len(w) && passed(pxat+1):
		return append(w[:3], "PXAT", w[pxat+1], "NX")
	case (is(w[0], "RESTORE") || is(w[0], "RESTORE-ASKING")) && option(w, 4, "ABSTTL") > 0 && passed(2):
		return append(w[:4], "ABSTTL") // without REPLACE
	case !(w[0] == "PEXPIREAT" && len(w) == 3 || w[0] == "HPEXPIREAT" && option(w, 3, "FIELDS") == 3) || !passed(2):
		return w
	}
	for i := range recent {
		switch r := recent[i].words; {
		case len(r) < 3 || r[1] != w[1] || recent[i].db != db:
		case len(w) == 3 && is(r[0], "SET") && option(r, 3, "NX") < 0:
			recent[i].words = append(r[:3], "NX")
		case len(w) > 5 && (is(r[0], "HSET") || is(r[0], "HMSET")) && (slices.Contains(w[5:], r[2]) || slices.Contains(r[2:], w[5])):
			recent[i].words = append([]string{"HSETEX", r[1], "KEEPTTL", "FIELDS", strconv.Itoa(len(r)/2 - 1)}, r[2:]...)
		}
	}
	return slices.Insert(w, 3, "NX")
}

// option returns the index of name among the words from the given index on, or -1.
func option(words []string, from int, name string) int {
	for i := from; i < len(words); i++ {
		if strings.EqualFold(words[i], name) {
			return i
		}
	}
	return -1
}
