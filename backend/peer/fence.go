package peer

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// A fence is a master that cannot exist. As its replica, a server refuses writes and keeps its data.
const (
	// AnonymousFence names no group. Operators and release 0.3.0 set it.
	AnonymousFence = "127.0.0.1:0"
	// LiftFence tells an operator how to make a server a master, also after its next restart.
	LiftFence = "run REPLICAOF NO ONE and CONFIG REWRITE at the server"
)

// Fence returns the fence that names a group. It is a loopback address, because the lookup of a name would block Redis.
func Fence(group string) string {
	sum := sha256.Sum256([]byte(group))
	return fmt.Sprintf("127.%d.%d.%d:0", 1+sum[0]%254, sum[1], sum[2])
}

// IsFence reports whether the address of a server's master is anyone's fence.
func IsFence(master string) bool { return strings.HasSuffix(master, ":0") }
