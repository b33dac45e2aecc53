package types

import (
	"strings"
	"testing"
)

func TestDialectOf(t *testing.T) {
	for want, servers := range map[Dialect]string{
		Wide:           "7.0.15/ 7.4.1/ 8.6.3/ 7.2.4/7.2.13 7.2.4/8.0.7 /8.0.9 /8.1.0 /9.0.4",
		NarrowRedis:    "8.8.0/ 8.10.1/ 9.0.0/ 255.255.255/",
		NarrowValkey8:  "7.2.4/8.0.8",
		NarrowValkey:   "7.2.4/9.1.0 /10.0.0",
		UnknownDialect: "/ x/ 8.7.240/ 7.2.4/8.1.8 /9.0.5",
	} {
		for _, server := range strings.Fields(servers) {
			redis, valkey, _ := strings.Cut(server, "/")
			if got := DialectOf(redis, valkey); got != want {
				t.Errorf("%s: dialect %d, want %d", server, got, want)
			}
		}
	}
}
