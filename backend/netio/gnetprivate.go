package netio

// This is the only file that accesses private fields of gnet. It uses eight of them:
//
//	Client            eng
//	engine            eventLoops
//	baseLoadBalancer  eventLoops
//	eventloop         poller
//	netpoll.Poller    fd, efd, wakeupCall, urgentAsyncTaskQueue
//
// The comment on the poller type explains why private fields are needed. They are looked up by name
// and type when a server starts. If a gnet upgrade changes a field, Start panics, so every network test fails.

import (
	"reflect"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/netpoll"
	"github.com/panjf2000/gnet/v2/pkg/queue"
)

// gnetPoller is a gnet poller together with the private state that is needed to run its loop.
type gnetPoller struct {
	*netpoll.Poller
	fd      int                  // epoll descriptor
	wakeFd  int                  // eventfd that wakes the loop
	isAwake *int32               // while 1, queuing a task does not write the eventfd
	tasks   queue.AsyncTaskQueue // high-priority tasks; nothing here queues others
}

// gnetLoopsOf returns the event loops of a client that has started.
func gnetLoopsOf(client *gnet.Client) (loops []gnet.EventLoop) {
	balancer := reflect.ValueOf(client).Elem().FieldByName("eng").Elem().FieldByName("eventLoops").Elem()
	for _, l := range balancer.Elem().FieldByName("eventLoops").Seq2() {
		loops = append(loops, reflect.NewAt(l.Type().Elem(), l.UnsafePointer()).Interface().(gnet.EventLoop))
	}
	return loops
}

// gnetPollerOf returns the poller of a loop.
func gnetPollerOf(loop gnet.EventLoop) gnetPoller {
	p := *privateField[*netpoll.Poller](reflect.ValueOf(loop), "poller")
	v := reflect.ValueOf(p)
	return gnetPoller{
		Poller:  p,
		fd:      *privateField[int](v, "fd"),
		wakeFd:  *privateField[int](v, "efd"),
		isAwake: privateField[int32](v, "wakeupCall"),
		tasks:   *privateField[queue.AsyncTaskQueue](v, "urgentAsyncTaskQueue"),
	}
}

// privateField returns the address of a field of the struct that ptr points to. It panics unless the field has type T.
func privateField[T any](ptr reflect.Value, name string) *T {
	f := ptr.Elem().FieldByName(name)
	if !f.IsValid() || f.Type() != reflect.TypeFor[T]() {
		panic("netio: unsupported gnet version: field " + name + " of " + ptr.Type().String() + " has changed")
	}
	return (*T)(f.Addr().UnsafePointer())
}
