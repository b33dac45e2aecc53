package main

import (
	"context"
	"fmt"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// subscriberAfterPause subscribes on a link that was shared until a write paused on it. The next master publishes before
// the subscriber's proxy has reached it.
func subscriberAfterPause(g *deploy.Group, replicas []*deploy.Machine) {
	ctx, home, next := context.Background(), replicas[0], replicas[1]
	prefer(g, next)
	c, err := client.Dial(ctx, home.Endpoint(), client.Options{Password: g.Spec.Password, Timeout: 10 * time.Second})
	must(err)
	defer c.Close()
	send(g, next.Endpoint(), "CLIENT", "PAUSE", "900", "WRITE")
	for _, request := range [][]string{{"SET", "key", "value"}, {"SUBSCRIBE", "news"}} {
		_, err = c.Do(ctx, request...)
		must(err)
	}
	heal := kernel.Impair(kernel.Impairment{From: home.Machine, To: next.Machine, Ports: next.Node.Ports[:1]})
	must(g.Switchover())
	send(g, next.Endpoint(), "PUBLISH", "news", "first")
	heal()
	v, err := c.Receive(ctx)
	if must(err); v.Elems[2].Text != "first" {
		panic(fmt.Sprint("the subscriber got ", v))
	}
}
