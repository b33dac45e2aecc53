package api

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// Each event is published on the channel of the same name, with the event text as the message.

func (c *conn) subscribed() bool {
	c.subs.Lock()
	defer c.subs.Unlock()
	return len(c.channels)+len(c.patterns) > 0
}

// change executes a command of the SUBSCRIBE family, and writes its replies before any further Pub/Sub
// message can be delivered.
func (c *conn) change(kind string, set *map[string]bool, names [][]byte, add bool) {
	c.delivery.Lock()
	defer c.delivery.Unlock()
	c.changeSet(kind, set, names, add)
	c.closing = !c.flush()
}

// changeSet adds or removes subscriptions and confirms each with the total subscription count. As in Redis,
// unsubscribing without any subscription also gets a reply.
func (c *conn) changeSet(kind string, set *map[string]bool, names [][]byte, add bool) {
	c.subs.Lock()
	defer c.subs.Unlock()
	if *set == nil {
		*set = map[string]bool{}
	}
	if !add && len(names) == 0 {
		for name := range *set {
			names = append(names, []byte(name))
		}
		if len(names) == 0 {
			c.out = resp.AppendPush(c.out, c.proto, 3)
			c.out = resp.AppendBulkString(c.out, kind)
			c.out = resp.AppendNull(c.out, c.proto)
			c.out = resp.AppendInt(c.out, int64(len(c.channels)+len(c.patterns)))
		}
	}
	for _, name := range names {
		if add {
			(*set)[string(name)] = true
		} else {
			delete(*set, string(name))
		}
		c.out = resp.AppendPush(c.out, c.proto, 3)
		c.out = resp.AppendBulkString(c.out, kind)
		c.out = resp.AppendBulk(c.out, name)
		c.out = resp.AppendInt(c.out, int64(len(c.channels)+len(c.patterns)))
	}
	if add && c.events == nil {
		c.feed()
	}
}

// feed starts the goroutine that sends the sentinel's events, such as +switch-master, to this
// subscribed client.
func (c *conn) feed() {
	c.events, c.quit = make(chan [2]string, eventQueue), make(chan struct{})
	c.feeding.Add(1)
	go func() {
		defer c.feeding.Done()
		for {
			select {
			case <-c.quit:
				return
			case e := <-c.events:
				if !c.deliver(e[0], c.server.announcedEvent(e[0], e[1])) {
					c.nc.Close()
					return
				}
			}
		}
	}()
	c.server.Events.Subscribe(c)
}

// deliver writes the messages for an event, and reports whether the connection still works.
func (c *conn) deliver(name, text string) bool {
	c.delivery.Lock()
	defer c.delivery.Unlock()
	b := c.message(name, text)
	return len(b) == 0 || c.send(b)
}

// Event implements events.Subscriber. A slow client is disconnected, so that it never misses events
// silently.
func (c *conn) Event(_, name, text string) {
	select {
	case c.events <- [2]string{name, text}:
	default:
		c.nc.Close()
	}
}

// message encodes one Pub/Sub message for each subscription that matches the event.
func (c *conn) message(name, text string) (b []byte) {
	c.subs.Lock()
	defer c.subs.Unlock()
	if c.channels[name] {
		b = resp.AppendPush(b, c.proto, 3)
		b = resp.AppendBulkString(b, "message")
		b = resp.AppendBulkString(b, name)
		b = resp.AppendBulkString(b, text)
	}
	for pattern := range c.patterns {
		if matches(pattern, name) {
			b = resp.AppendPush(b, c.proto, 4)
			b = resp.AppendBulkString(b, "pmessage")
			b = resp.AppendBulkString(b, pattern)
			b = resp.AppendBulkString(b, name)
			b = resp.AppendBulkString(b, text)
		}
	}
	return b
}

// inSubscription reports whether a subscribed RESP2 client may send the command.
func inSubscription(command string) bool {
	switch strings.ToUpper(command) {
	case "SUBSCRIBE", "PSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "PING", "QUIT", "RESET":
		return true
	}
	return false
}

// matches reports whether name matches a Redis glob pattern.
func matches(pattern, name string) bool {
	return command.Match([]byte(pattern), []byte(name), false)
}
