package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// lostExecReply breaks the link of an EXEC that has run. The next link continues its WATCH before the proxy knows that.
// Those keys must not abort the client's next transaction.
func lostExecReply(g *deploy.Group, replicas []*deploy.Machine) {
	ctx, home := context.Background(), replicas[0]
	c, err := client.Dial(ctx, home.Endpoint(), client.Options{Password: g.Spec.Password, Timeout: 10 * time.Second})
	must(err)
	defer c.Close()
	do := func(requests ...string) {
		for _, request := range requests {
			v, err := c.Do(ctx, strings.Fields(request)...)
			if must(err); request == "EXEC" && len(v.Elems) != 1 {
				panic(fmt.Sprint("the last of ", requests, " got ", v))
			}
		}
	}
	do("WATCH first", "MULTI", "INCR n")
	heal := kernel.Impair(kernel.Impairment{From: g.Master().Machine, Dialer: home.Proxy.Process()})
	time.AfterFunc(50*time.Millisecond, func() {
		heal()
		g.Master().ResetConnectionsFrom(home.Proxy.Process())
	})
	do("EXEC")
	do("WATCH second", "SET first changed", "MULTI", "INCR n", "EXEC")
}
