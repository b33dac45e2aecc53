package netio

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/pool/goroutine"
)

// workers manages gnet's goroutine pool, which registers new connections with their loops. An open pool wakes
// the process twice a second, so it is closed while no connections arrive.
var workers struct {
	mu     sync.Mutex // guards gnet's global pool variable
	isOpen bool
	usedAt time.Time
}

// keepWorkers is how long gnet's goroutine pool stays open after a connection was registered.
const keepWorkers = 2 * time.Second

func init() { goroutine.DefaultWorkerPool.Release() }

// enroll registers a connection with a gnet loop. ctx may carry the connection context for OnOpen.
func enroll(ctx context.Context, l gnet.EventLoop, conn net.Conn) (<-chan gnet.RegisteredResult, error) {
	workers.mu.Lock()
	defer workers.mu.Unlock()
	workers.usedAt = time.Now()
	if !workers.isOpen {
		workers.isOpen = true
		goroutine.DefaultWorkerPool = goroutine.Default()
		time.AfterFunc(keepWorkers, closeWorkers)
	}
	return l.Enroll(ctx, conn)
}

// closeWorkers closes the pool after a period without new connections. Registrations in progress still complete.
func closeWorkers() {
	workers.mu.Lock()
	defer workers.mu.Unlock()
	if left := keepWorkers - time.Since(workers.usedAt); left > 0 {
		time.AfterFunc(left, closeWorkers)
		return
	}
	workers.isOpen = false
	goroutine.DefaultWorkerPool.Release()
}
