package conf

import "testing"

// Directives that Redis has removed are rejected, without suggesting an unrelated current directive.
func TestDirectivesThatRedisDropped(t *testing.T) {
	t.Chdir(t.TempDir())
	const dropped = "Bad directive or wrong number of arguments; Redis itself has dropped this directive: remove the line"
	faults[NodeConfig](t, "redis.conf", "vm-max-memory 0\nhash-max-zipmap-value 64\n", nil,
		"redis.conf:1: vm-max-memory: "+dropped,
		"redis.conf:2: hash-max-zipmap-value: Bad directive or wrong number of arguments; did you mean hash-max-ziplist-value?")
	faults[SentinelConfig](t, "sentinel.conf", "sentinel can-failover m yes\n", nil, "sentinel.conf:1: sentinel can-failover: "+dropped)
}
