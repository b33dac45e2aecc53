package replycache

// The cache also holds the reports on overtaken requests (see Keeper) that came with the writes of a link.
// They have limits of their own, so that they never displace the reply to a write. A node may lack any of
// them, as long as it has all later ones of the link: a master of 0.4.0 can revoke protocol.ReplyRepeatable.
// Snapshots leave them out.
const (
	maxOvertakenBytes     = 16 << 20
	maxLinkOvertakenBytes = 4 << 20
)

// AddOvertaken stores the reports, a result of Keeper.Overtake, that came with the latest write.
func (c *Cache) AddOvertaken(reports []byte) {
	e := c.links[c.last.link]
	if e == nil {
		return
	}
	log := &e.Value.(*link).overtaken
	c.overtakenBytes -= log.size()
	log.add(c.last.seq, reports)
	for log.n > MaxReplies || log.size() > maxLinkOvertakenBytes {
		log.dropFirst()
	}
	if c.overtakenBytes += log.size(); c.overtakenBytes > maxOvertakenBytes {
		c.trimOvertaken()
	}
}

// trimOvertaken drops the reports of the links that have gone longest without a write. It frees a quarter
// of the limit, so that it need not run for every write.
func (c *Cache) trimOvertaken() {
	for e := c.order.Front(); c.overtakenBytes > maxOvertakenBytes/4*3; e = e.Next() {
		l := e.Value.(*link)
		c.overtakenBytes -= l.overtaken.size()
		l.overtaken = replyLog{}
	}
}

// OvertakenAfter returns the reports on the overtaken requests numbered above seq on the link id, oldest
// first. They are valid until the cache changes.
func (c *Cache) OvertakenAfter(id string, seq uint64) (all []Reply) {
	e := c.links[id]
	if e == nil {
		return nil
	}
	e.Value.(*link).overtaken.each(func(_ uint64, reports []byte) {
		eachReply(reports, func(n uint64, text []byte) {
			if n > seq {
				all = append(all, Reply{n, text})
			}
		})
	})
	return all
}
