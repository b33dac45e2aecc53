package backup

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// exchange is a request that a relay has received.
type exchange struct {
	*http.Request
	reply  http.ResponseWriter
	store  http.Handler
	mended <-chan struct{}
}

// object returns the name of the object that the request is about. It is empty for the bucket.
func (x exchange) object() string {
	_, name, _ := strings.Cut(strings.TrimPrefix(x.URL.Path, "/"), "/")
	return name
}

func (x exchange) uploads() bool   { return x.Method == http.MethodPut }
func (x exchange) downloads() bool { return x.Method == http.MethodGet && x.object() != "" }
func (x exchange) lists() bool     { return x.URL.Query().Has("list-type") }
func (x exchange) deletes() bool   { return x.Method == http.MethodDelete || x.URL.Query().Has("delete") }

func (x exchange) execute() { x.store.ServeHTTP(x.reply, x.Request) }

func (x exchange) hangUp() { panic(http.ErrAbortHandler) }

func (x exchange) loseReply() {
	x.store.ServeHTTP(httptest.NewRecorder(), x.Request)
	x.hangUp()
}

// refuse answers with an error code of S3.
func (x exchange) refuse(status int, code string) {
	io.Copy(io.Discard, x.Body)
	x.reply.WriteHeader(status)
	fmt.Fprintf(x.reply, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
}

// fault is a way in which a store misbehaves. It handles each request, several at a time.
type fault func(exchange)

// outages are the faults with which no request succeeds.
var outages = []struct {
	story string
	fault fault
}{
	{"closes every connection", exchange.hangUp},
	{"answers 503", func(x exchange) { x.reply.WriteHeader(http.StatusServiceUnavailable) }},
	{"holds every request, and executes it late", func(x exchange) { <-x.mended; x.execute() }},
	{"executes requests, but its replies are lost", exchange.loseReply},
}

// refusing refuses some requests, and passes the others to next.
func refusing(which func(exchange) bool, status int, code string, next fault) fault {
	return func(x exchange) {
		if which(x) {
			x.refuse(status, code)
		} else {
			next(x)
		}
	}
}

// losingReplies loses the replies to the first and the third request of a kind.
func losingReplies(which func(exchange) bool) fault {
	var seen atomic.Int64
	return func(x exchange) {
		if which(x) && slices.Contains([]int64{1, 3}, seen.Add(1)) {
			x.loseReply()
		} else {
			x.execute()
		}
	}
}

// lagging answers every listing of all objects like the first one, and counts them.
func lagging(count *atomic.Int64) fault {
	var once sync.Once
	first := httptest.NewRecorder()
	return func(x exchange) {
		if !x.lists() || x.URL.Query().Get("delimiter") != "" {
			x.execute()
			return
		}
		once.Do(func() { x.store.ServeHTTP(first, x.Request) })
		x.reply.Write(first.Body.Bytes())
		count.Add(1)
	}
}

// locking neither overwrites nor deletes an object.
func locking(s *store, next fault) fault {
	changes := func(x exchange) bool { return x.deletes() || x.uploads() && s.has(x.object()) }
	return refusing(changes, http.StatusForbidden, "AccessDenied", next)
}

// holding refuses to delete one object, as under a legal hold. It has no request that deletes several.
func holding(held object, next fault) fault {
	deletes := func(x exchange) bool { return x.deletes() && (x.object() == held.name || x.object() == "") }
	return refusing(deletes, http.StatusForbidden, "AccessDenied", next)
}

// throttling refuses the requests of a kind for some time after the first one.
func throttling(which func(exchange) bool, d time.Duration) fault {
	began := sync.OnceValue(time.Now)
	early := func(x exchange) bool { return which(x) && time.Since(began()) < d }
	return refusing(early, http.StatusServiceUnavailable, "SlowDown", exchange.execute)
}

// listingSlowly delays every listing, until a client has had the patience for one.
func listingSlowly(delay time.Duration) fault {
	var answered atomic.Bool
	return func(x exchange) {
		if x.lists() && !answered.Load() {
			select {
			case <-time.After(delay):
				answered.Store(true)
			case <-x.Context().Done():
			}
		}
		x.execute()
	}
}

// archiving has objects in cold storage. They are listed, but cannot be read.
func archiving(cold []object) fault {
	reads := func(x exchange) bool {
		return x.downloads() && slices.ContainsFunc(cold, func(o object) bool { return o.name == x.object() })
	}
	return refusing(reads, http.StatusForbidden, "InvalidObjectState", exchange.execute)
}

// overQuota accepts no upload until something is deleted.
func overQuota() fault {
	var hasRoom atomic.Bool
	exceeds := func(x exchange) bool {
		if x.deletes() {
			hasRoom.Store(true)
		}
		return x.uploads() && !hasRoom.Load()
	}
	return refusing(exceeds, http.StatusForbidden, "QuotaExceeded", exchange.execute)
}
