package backend_test

import (
	"strings"
	"testing"
)

// The stream borrows large arguments where it can. In a transaction or a script, the next command reuses
// their memory.
func TestLargeArgumentsReachTheReplica(t *testing.T) {
	t.Parallel()
	master, replica := begin(t, t.TempDir()), begin(t, t.TempDir())
	replica.follows(master)
	for _, size := range []int{3 << 10, 40 << 10, 300 << 10} {
		values := strings.NewReplacer("$a", strings.Repeat("a", size), "$b", strings.Repeat("b", size))
		for _, line := range []string{
			"MSET a $a b $b", "SET c $a EX 1000",
			"SADD s $a $b", "SPOP s",
			"SADD t $a", "SADD u $b", "MULTI", "SPOP t", "SPOP u", "SET d $b", "EXEC",
			"EVAL redis.call('set','e',ARGV[1]..1);redis.call('set','f',ARGV[2]..2);return(1) 0 $a $b",
		} {
			master.must(values.Replace(line))
		}
		equal(t, master, replica)
	}
}
