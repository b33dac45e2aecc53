package rdb

import "holdfast/backend/internal/store/types"

// released reads the pending entries of a group that XNACK has taken from their consumers, and returns
// their number. In Holdfast every pending entry has a consumer, so they get the one with the empty
// name, which is also how Redis shows them in XPENDING. Any consumer can claim them from there.
func (l *loader) released(g types.Group) (uint64, error) {
	n, err := l.number()
	if err != nil || n == 0 {
		return 0, err
	}
	c, ok := g.Consumer([]byte{})
	if !ok {
		c, _ = g.AddConsumer([]byte{}, 0)
	}
	l.warnf(`Stream %.64q has pending entries that XNACK released: they now belong to the consumer ""`, l.name)
	return n, l.assign(g, c, n)
}

// skipProducers skips the state with which XADD IDMP recognizes a repeated message: two limits, the
// recent messages of each producer, and two counters.
func (l *loader) skipProducers() error {
	pair := func() error { return l.skipLengths(2) }
	messages := func() error {
		l.warnf("Skipped the producer IDs of stream %.64q, and kept its entries: Holdfast does not support XADD IDMP", l.name)
		return l.skipElements(l.skipText, pair)
	}
	if err := pair(); err != nil {
		return err
	}
	if err := l.skipElements(l.skipText, messages); err != nil {
		return err
	}
	return pair()
}
