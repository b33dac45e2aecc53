package view

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// InspectProxy is like AskProxy, but also checks that the proxy can serve: it sends a request through
// the proxy to the master, and reads the problems and notices that the proxy reports.
func InspectProxy(ctx context.Context, addr string) Proxy {
	var pinged, reported Proxy
	var asked sync.WaitGroup
	asked.Go(func() { pinged = AskProxy(ctx, addr) })
	asked.Go(func() { reported = DescribeProxy(ctx, addr) })
	served := reachesMaster(ctx, addr)
	asked.Wait()
	if served && reported.Conditions.Err() != nil { // the reported problem may be outdated: the test request above may be how an idle proxy learned that the master is back
		reported = DescribeProxy(ctx, addr)
	}
	p := pinged
	if p.Err != nil && reported.Err == nil { // the proxy is up, but forwarded the PING to a busy master
		p = reported
	}
	p.Conditions, p.BackEnd, p.Shards, p.Version = reported.Conditions, reported.BackEnd, reported.Shards, reported.Version
	p.Timings = reported.Timings
	if p.Err == nil && !served && p.Conditions.Err() == nil {
		p.Conditions.Problemf("no-master", "the master did not answer a request through this proxy within %v: check the master, and the network between the two", Patience)
	}
	return p
}

// DescribeProxy returns what the proxy at addr reports in INFO proxy, which it answers without a master.
func DescribeProxy(ctx context.Context, addr string) Proxy {
	p := Proxy{Addr: addr}
	p.Err = ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		start := time.Now()
		info, err := InfoOf(ctx, c, "INFO", protocol.ProxySection)
		p.Took, p.Conditions = time.Since(start), protocol.ParseConditions(info)
		p.BackEnd, p.Shards = info["backend"], parseShards(info)
		p.Timings = protocol.ParseTimings(info)
		if err == nil {
			p.Version = cmp.Or(info["proxy_version"], protocol.SilentVersion)
		}
		return err
	})
	return p
}

// reachesMaster reports whether the master answers a request sent through the proxy at addr. An
// authentication or permission error counts as an answer.
func reachesMaster(ctx context.Context, addr string) bool {
	err := ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		_, err := c.Do(ctx, "ROLE")
		return err
	})
	reply, replied := errors.AsType[resp.Error](err)
	code, _, _ := strings.Cut(string(reply), " ")
	return err == nil || replied && code != "UNAVAILABLE" && code != "BUSY"
}

// TryWrite sends a write through the proxy at addr, and returns why it fails, or "". The command changes no key,
// whether or not the key exists, but the master admits it like any other write. If the user may not run it, nothing
// is learned, and the result is "" too.
func TryWrite(ctx context.Context, addr string) (refusal string) {
	err := ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		_, err := c.Do(ctx, "SETRANGE", protocol.ProbeKey, "0", "")
		return err
	})
	_, denied := errors.AsType[*Refused](err)
	switch reply, replied := errors.AsType[resp.Error](err); {
	case err == nil, denied, strings.HasPrefix(string(reply), "WRONGTYPE "), strings.HasPrefix(string(reply), "ERR unknown command"):
		return ""
	case replied:
		return string(reply)
	}
	return "no reply within " + Patience.String()
}
