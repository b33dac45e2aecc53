package view

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// InspectProxy is AskProxy that also finds out whether the proxy serves: it sends a request through it to
// the master, and reads the conditions that the proxy reports.
func InspectProxy(ctx context.Context, addr string) Proxy {
	var pinged, reported Proxy
	var asked sync.WaitGroup
	asked.Go(func() { pinged = AskProxy(ctx, addr) })
	asked.Go(func() { reported = askConditions(ctx, addr) })
	served := reachesMaster(ctx, addr)
	asked.Wait()
	if served && reported.Conditions.Err() != nil { // an idle proxy may have learned only now that it does
		reported = askConditions(ctx, addr)
	}
	p := pinged
	if p.Err != nil && reported.Err == nil { // it passes PING on to a master that is busy
		p = reported
	}
	p.Conditions = reported.Conditions
	if p.Err == nil && !served && p.Conditions.Err() == nil {
		p.Conditions.Problemf("no-master", "the master did not answer a request through this proxy within %v: check the master, and the network between the two", Patience)
	}
	return p
}

func askConditions(ctx context.Context, addr string) Proxy {
	p := Proxy{Addr: addr}
	p.Err = ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		start := time.Now()
		info, err := InfoOf(ctx, c, "INFO", protocol.ProxySection)
		p.Took, p.Conditions = time.Since(start), protocol.ParseConditions(info)
		return err
	})
	return p
}

// reachesMaster reports whether the master answers through a proxy, even if it refuses the user.
func reachesMaster(ctx context.Context, addr string) bool {
	err := ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		_, err := c.Do(ctx, "ROLE")
		return err
	})
	reply, replied := errors.AsType[resp.Error](err)
	code, _, _ := strings.Cut(string(reply), " ")
	return err == nil || replied && code != "UNAVAILABLE" && code != "BUSY"
}
