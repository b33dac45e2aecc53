package main

import (
	"context"
	"fmt"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// redisCluster is a running Redis Cluster of masters without replicas.
type redisCluster struct {
	*stack
	nodes []*client.Conn
}

// startRedisCluster divides the slots evenly, and returns when every node serves.
func startRedisCluster(ctx context.Context, server string, shards int) (*redisCluster, error) {
	first, err := freePorts(shards)
	if err != nil {
		return nil, err
	}
	st, err := newStack(map[string]string{"server": server})
	if err != nil {
		return nil, err
	}
	c := &redisCluster{stack: st}
	for err == nil && len(c.nodes) < shards {
		err = c.addNode(ctx, first, shards)
	}
	if err == nil {
		err = await(ctx, func() error { return c.serves(ctx) })
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// addNode starts the next node, assigns its slots, and introduces it to the earlier nodes.
func (c *redisCluster) addNode(ctx context.Context, firstPort, shards int) error {
	const slots = 16384
	i := len(c.nodes)
	err := c.spawnAt(firstPort+i, "server", []string{"--bind", "127.0.0.1", "--port", itoa(firstPort + i), "--dir", c.dir,
		"--save", "", "--cluster-enabled", "yes", "--cluster-config-file", fmt.Sprintf("nodes-%d.conf", i)})
	if err != nil {
		return err
	}
	node, err := client.Dial(ctx, c.addr(), client.Options{Timeout: startWait})
	if err != nil {
		return err
	}
	c.nodes = append(c.nodes, node)
	commands := [][]string{
		{"CLUSTER", "SET-CONFIG-EPOCH", itoa(i + 1)},
		{"CLUSTER", "ADDSLOTSRANGE", itoa(i * slots / shards), itoa((i+1)*slots/shards - 1)},
	}
	for earlier := range i {
		commands = append(commands, []string{"CLUSTER", "MEET", "127.0.0.1", itoa(firstPort + earlier)})
	}
	for _, args := range commands {
		if _, err := node.Do(ctx, args...); err != nil {
			return fmt.Errorf("%v at %s: %w", args, c.addr(), err)
		}
	}
	return nil
}

func (c *redisCluster) serves(ctx context.Context) error {
	for i, node := range c.nodes {
		info, err := node.Do(ctx, "CLUSTER", "INFO")
		if err != nil {
			return err
		}
		if state := resp.ParseInfo(info.Text)["cluster_state"]; state != "ok" {
			return fmt.Errorf("node %d reports the cluster state %q", i, state)
		}
	}
	return nil
}

// connections returns the number of clients of all nodes together.
func (c *redisCluster) connections(ctx context.Context) (sum int, err error) {
	for _, node := range c.nodes {
		info, err := node.Do(ctx, "INFO", "clients")
		if err != nil {
			return 0, err
		}
		sum += int(resp.ParseInfo(info.Text).Int("connected_clients"))
	}
	return sum, nil
}

func (c *redisCluster) close() {
	for _, node := range c.nodes {
		node.Close()
	}
	c.stop()
}
