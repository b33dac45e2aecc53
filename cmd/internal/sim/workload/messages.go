package workload

import (
	"fmt"
	"slices"
	"strings"
)

// publication is one PUBLISH, which may be part of a transaction.
type publication struct {
	*operation
	text   string
	latest instant // at which it can take effect
	rank   int     // in the order of sending
}

func (c checker) checkMessages() (found []error) {
	var published []publication
	subscribers := slices.DeleteFunc(slices.Clone(c.connections), func(conn *connection) bool { return conn.subscription == nil })
	for _, o := range c.operations {
		if o.key.use == subscriptions && o.mayHaveWritten() {
			for _, cmd := range o.commands {
				published = append(published, publication{o, cmd[2], c.latestEffect(o), len(published)})
			}
			found = append(found, c.checkCount(o, subscribers))
		}
	}
	for i, conn := range subscribers {
		found = append(found, c.checkSubscriber(conn, published))
		for _, other := range subscribers[:i] {
			found = append(found, c.checkAgreement(conn, other))
		}
	}
	return found
}

func (c checker) checkSubscriber(conn *connection, published []publication) error {
	var received []publication
	seen := map[string]bool{}
	for _, m := range conn.messages {
		i := slices.IndexFunc(published, func(p publication) bool { return p.text == m.text })
		if i < 0 || published[i].key.name != m.channel || !conn.hears(m.channel) {
			return violation(fmt.Sprintf("%v received %s at %v, which was refused or not published for it", conn, m.text, m.at))
		}
		p := published[i]
		if seen[p.text] {
			return violation(fmt.Sprintf("%v received %s again at %v", conn, m.text, m.at), p.operation)
		}
		if p.applied() && m.at > p.ended.add(promptly) && !slices.Concat(c.Delays, c.Standby).touch(conn.endpoint, p.ended, m.at) {
			return violation(fmt.Sprintf("%v received %s only at %v, although nothing delayed it", conn, m.text, m.at), p.operation)
		}
		if j := slices.IndexFunc(received, p.precedes); j >= 0 {
			return violation(fmt.Sprintf("%v received %s at %v, after %s", conn, m.text, m.at, received[j].text), p.operation, received[j].operation)
		}
		received, seen[p.text] = append(received, p), true
	}
	for _, p := range published {
		if !seen[p.text] && conn.isOwed(p.operation) && (conn.drained || slices.ContainsFunc(received, p.precedes)) {
			return violation(fmt.Sprintf("%v missed %s, and stayed connected until %v", conn, p.text, conn.closed), conn.subscription, p.operation)
		}
	}
	return nil
}

func (p publication) precedes(q publication) bool {
	return p.rank < q.rank && (p.latest < q.sent || p.conn == q.conn && p.applied())
}

func (c *connection) hears(channel string) bool {
	return c.subscription.name() == "PSUBSCRIBE" || c.subscription.commands[0][1] == channel
}

func (c *connection) isOwed(publish *operation) bool {
	return publish.applied() && c.hears(publish.key.name) && c.subscription.ended < publish.sent
}

func (c *connection) received(publish *operation) bool {
	return slices.ContainsFunc(c.messages, func(m message) bool { return m.text == publish.commands[0][2] })
}

// checkAgreement checks that two subscribers got concurrent messages in the same order.
func (c checker) checkAgreement(a, b *connection) error {
	places := map[string]int{}
	for i, m := range b.messages {
		places[m.text] = i
	}
	last := 0
	for _, m := range a.messages {
		place, shared := places[m.text]
		if !shared {
			continue
		}
		if other := b.messages[place].at; place < last && !c.lossBetween(min(m.at, other), max(m.at, other)) {
			return violation(fmt.Sprintf("%v and %v received %s and %s in opposite orders at %v", a, b, m.text, b.messages[last].text, m.at))
		}
		last = place
	}
	return nil
}

// checkCount checks that PUBLISH has counted the subscribers. It may count more, because a master learns late that one
// has left.
func (c checker) checkCount(o *operation, subscribers []*connection) error {
	if !o.answered() {
		return nil
	}
	least := 0
	for _, s := range subscribers {
		moving := c.LostLinks.touch(s.endpoint, o.sent, o.ended) || c.Standby.touch(s.endpoint, o.sent, o.ended)
		if s.isOwed(o) && !moving && s.received(o) {
			least++
		}
	}
	counts := strings.Fields(strings.Trim(o.reply, "[]"))
	if len(counts) != len(o.commands) || slices.ContainsFunc(counts, func(n string) bool { return n[0] != ':' || number(n[1:]) < least }) {
		return violation(fmt.Sprintf("PUBLISH did not count its %d subscribers", least), o)
	}
	return nil
}
