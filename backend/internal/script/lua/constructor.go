package lua

// constructor is the parser state of a table constructor.
type constructor struct {
	table    *expression
	item     expression // the last list item, not yet stored in a register
	list     int
	keys     int
	inMemory int // number of list items that wait in registers to be stored in the table
}

func (s *parser) constructor() expression {
	g, line := s.g, s.line
	at := g.abc(opNewTable, 0, 0, 0)
	table := expressionOf(formOpen, at)
	c := constructor{table: &table, item: expressionOf(formVoid, 0)}
	g.intoNext(&table)
	s.take('{')
	for s.now.kind != '}' {
		s.flush(&c)
		switch {
		case s.now.kind == '[', s.now.kind == tokenName && s.look() == '=':
			s.keyed(&c)
		default:
			c.item = s.expression()
			c.list++
			c.inMemory++
		}
		if !s.accept(',') && !s.accept(';') {
			break
		}
	}
	s.close('}', '{', line)
	s.flushLast(&c)
	g.code[at].setB(sizeCode(c.list))
	g.code[at].setC(sizeCode(c.keys))
	return table
}

func (s *parser) keyed(c *constructor) {
	g, before := s.g, s.g.free
	var key expression
	if s.now.kind == tokenName {
		key = s.text(s.name())
	} else {
		key = s.key()
	}
	c.keys++
	s.take('=')
	k := g.operand(&key)
	value := s.expression()
	v := g.operand(&value)
	g.abc(opSetTable, c.table.info, k, v)
	g.free = before
}

// flush emits code that loads the last parsed list item into a register. Once listChunk items are in
// registers, it also emits the instruction that stores them in the table.
func (s *parser) flush(c *constructor) {
	if c.item.form == formVoid {
		return
	}
	s.g.intoNext(&c.item)
	c.item.form = formVoid
	if c.inMemory == listChunk {
		s.setList(c, c.inMemory)
		c.inMemory = 0
	}
}

func (s *parser) flushLast(c *constructor) {
	switch {
	case c.inMemory == 0:
	case c.item.many():
		s.g.wants(&c.item, anyNumber)
		s.setList(c, anyNumber)
		c.list-- // the last item yields an unknown number of values
	default:
		if c.item.form != formVoid {
			s.g.intoNext(&c.item)
		}
		s.setList(c, c.inMemory)
	}
}

func (s *parser) setList(c *constructor, n int) {
	g, at := s.g, (c.list-1)/listChunk+1
	if n == anyNumber {
		n = 0
	}
	if at <= maxB {
		g.abc(opSetList, c.table.info, n, at)
	} else {
		g.abc(opSetList, c.table.info, n, 0)
		g.emit(instruction(at))
	}
	g.free = c.table.info + 1
}
