package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/route"
)

// aclFileTimeout is how long a node may take to describe its ACL file.
const aclFileTimeout = 3 * time.Second

var aclLoadCommand = command.Named("acl|load")

// loadACL forwards ACL LOAD to a group's master, which reads only its own file. The operator may have edited another
// node's, so loadACL first makes sure that an OK would ignore no edit. It returns false if the request has to wait.
func loadACL(c *client, pool *queuePool, args [][]byte, frame []byte) bool {
	if c.pending > 0 {
		return false
	}
	eng, group, as := c.loop.engine, pool.shard.topology, c.queues.key.cred
	args, frame = byteArgs(copyArgs(args)), slices.Clone(frame)
	forward := func() bool {
		pool := c.queues.to(pool.shard)
		if c.dedicated != nil {
			return c.sendDedicated(pool, aclLoadCommand, route.Users, args, frame)
		}
		return c.send(pool.master, specOf(aclLoadCommand), route.Users, pool.keysOf(aclLoadCommand, args), frame)
	}
	c.suspend()
	eng.tasks.Go(func(ctx context.Context) {
		refusal := ignoredEdit(askForACLFiles(ctx, eng.nodes, as, group))
		c.loop.io.Post(func() {
			switch {
			case c.closed:
			case refusal != "":
				c.reply(appendError(refusal))
			case !forward():
				c.replyUnavailable(pool.master)
			}
			c.proceed()
		})
	})
	return true
}

// aclFile is a node's reply to HOLDFAST CONFIG ACLFILE. A node of 0.4.0 leaves it empty.
type aclFile struct {
	node         topology.Node
	name, digest string
	unread       bool
	err          error // why a node that may be running has not replied
}

// askForACLFiles asks all nodes as the client's user. The master's reply comes first.
func askForACLFiles(ctx context.Context, dialer *nodeconn.Dialer, as nodeconn.Credentials, group *topology.Topology) []aclFile {
	ctx, cancel := context.WithTimeout(ctx, aclFileTimeout)
	defer cancel()
	files := make([]aclFile, 1+len(group.Replicas))
	var asking sync.WaitGroup
	for i, node := range append([]topology.Node{group.Master}, group.Replicas...) {
		asking.Go(func() {
			link := dialer.To(node.Addr, as)
			defer link.Close()
			v, err := link.Do(ctx, "HOLDFAST", "CONFIG", "ACLFILE")
			if _, replied := errors.AsType[resp.Error](err); replied || errors.Is(err, syscall.ECONNREFUSED) {
				err = nil
			}
			if files[i] = (aclFile{node: node, err: err}); len(v.Elems) >= 3 {
				files[i].name, files[i].digest, files[i].unread = v.Elems[0].Text, v.Elems[1].Text, v.Elems[2].Text == "true"
			}
		})
	}
	asking.Wait()
	return files
}

// ignoredEdit returns an error reply if loading the master's file might ignore the edit of another, or "".
func ignoredEdit(files []aclFile) string {
	master := files[0]
	for _, f := range files {
		switch {
		case f.err != nil && f.node.Up:
			return fmt.Sprintf("TRYAGAIN nothing was loaded, because %s does not say whether its ACL file was edited: %v", f.node.Addr, f.err)
		case !f.unread:
		case !master.node.Up:
			return "TRYAGAIN nothing was loaded, because the group has no master just now"
		case f.digest == master.digest, master.unread && master.digest == "": // the master reports its own invalid file
		case f.digest == "":
			return fmt.Sprintf("ERR nothing was loaded, because %s at %s is invalid or unreadable: reload that machine to see why", f.name, f.node.Addr)
		default:
			return fmt.Sprintf("ERR nothing was loaded, because ACL LOAD reads the master's file, and %s at %s has an edit that this lacks: "+
				"copy the file to the master, %s, and repeat ACL LOAD, or reload the edited machine (systemctl reload holdfast)", f.name, f.node.Addr, master.node.Addr)
		}
	}
	return ""
}
