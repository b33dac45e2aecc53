package types

import (
	"cmp"
	"fmt"
)

// Dialect is the form of listpack that a server reads (see WidenListpack). It matters only for a "disputed"
// value, which has an element of one of three sizes. Holdfast reads both forms. Any other server loads the wrong one
// without a complaint, and crashes when it reads the element. No form of such a stream suits all servers.
type Dialect uint8

// The dialects. An unknown reader gets the wide form, if anything. All after Wide are narrow.
const (
	UnknownDialect Dialect = iota
	Wide
	NarrowValkey8
	NarrowRedis
	NarrowValkey
)

// lastWideValkey has the last patch release of each older Valkey that is known to be wide. A later one may have
// adopted the narrow form, as 8.0.8 did and 8.0.9 undid.
var lastWideValkey = map[int]int{702: 13, 800: 9, 801: 7, 900: 4}

// DialectOf returns the dialect of a server with the given versions. Redis has no Valkey version.
func DialectOf(redis, valkey string) Dialect {
	var major, minor, patch int
	_, err := fmt.Sscanf(cmp.Or(valkey, redis), "%d.%d.%d", &major, &minor, &patch)
	switch series := 100*major + minor; {
	case err != nil:
	case valkey == "" && series >= 808:
		return NarrowRedis
	case series >= 901:
		return NarrowValkey
	case valkey == "8.0.8":
		return NarrowValkey8
	case valkey == "" && series <= 806, valkey != "" && patch <= lastWideValkey[series]:
		return Wide
	}
	return UnknownDialect
}
