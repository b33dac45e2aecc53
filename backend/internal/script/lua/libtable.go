package lua

// OpenTable adds the table library.
func (w *World) OpenTable() {
	t := NewTable(0, 16)
	t.Register(map[string]Native{
		"concat": tableConcat, "insert": tableInsert, "remove": tableRemove, "sort": tableSort, "maxn": tableMaxN,
		"getn":     func(l *Thread) int { return l.returns(Int(l.CheckTable(1).Len())) },
		"setn":     func(l *Thread) int { l.CheckTable(1); l.Errorf("'setn' is obsolete"); return 0 },
		"foreach":  tableForEach,
		"foreachi": tableForEachI,
	})
	w.Globals.SetString("table", Of(t))
}

func tableConcat(l *Thread) int {
	separator := l.OptString(2, "")
	t, from := l.CheckTable(1), l.optShort(3, 1)
	to := l.optShort(4, 0)
	if l.Arg(4).IsNil() {
		to = t.Len()
	}
	var out []byte
	for i := from; i <= to; i++ {
		v := t.GetInt(i)
		switch o := v.ref.(type) {
		case *String:
			out = l.join(out, o.s)
		case numberMark:
			out = append(out, FormatNumber(v.num)...)
		default:
			l.Errorf("invalid value (%s) at index %d in table for 'concat'", v.Kind(), i)
		}
		if i != to {
			out = l.join(out, separator)
		}
	}
	l.Spend(max(to-from, 0))
	return l.PushText(string(out))
}

func tableInsert(l *Thread) int {
	t := l.CheckTable(1)
	end := t.Len() + 1
	at, v := end, l.Arg(2)
	switch l.NArgs() {
	case 2:
	case 3:
		at, v = l.CheckShort(2), l.Arg(3)
		end = max(end, at)
		for i := end; i > at; i-- {
			l.Spend(1) // count each iteration as script work: with a negative position, the loop can run far longer than the table's size suggests
			if v := t.GetInt(i - 1); !v.IsNil() || !t.GetInt(i).IsNil() {
				l.writable(t).setInt(l, i, v)
			}
		}
	default:
		l.Errorf("wrong number of arguments to 'insert'")
	}
	l.writable(t).setInt(l, at, v)
	return 0
}

func tableRemove(l *Thread) int {
	t := l.CheckTable(1)
	end := t.Len()
	at := l.optShort(2, end)
	if at < 1 || at > end {
		return 0
	}
	v := t.GetInt(at)
	l.writable(t)
	l.Spend(end - at)
	for ; at < end; at++ {
		t.SetInt(at, t.GetInt(at+1))
	}
	t.SetInt(end, nilValue)
	return l.returns(v)
}

func tableMaxN(l *Thread) int {
	most := 0.0
	t := l.CheckTable(1)
	l.Spend(t.slots())
	for k := range t.All() {
		if n, is := k.AsNumber(); is && n > most {
			most = n
		}
	}
	return l.returns(Num(most))
}

func tableForEach(l *Thread) int {
	t, f := l.CheckTable(1), l.CheckFunction(2)
	for k, v, _ := t.Next(nilValue); !k.IsNil(); k, v, _ = t.Next(k) {
		if r := l.callMethod(Of(f), k, v); !r.IsNil() {
			return l.returns(r)
		}
	}
	return 0
}

func tableForEachI(l *Thread) int {
	t, f := l.CheckTable(1), l.CheckFunction(2)
	for i, n := 1, t.Len(); i <= n; i++ {
		if r := l.callMethod(Of(f), Int(i), t.GetInt(i)); !r.IsNil() {
			return l.returns(r)
		}
	}
	return 0
}

// sorter sorts a list with the same steps as Lua 5.1, so that even an inconsistent comparison function
// gives the same result.
type sorter struct {
	l     *Thread
	t     *Table
	order Value // comparison function; nil: the < operator
}

func tableSort(l *Thread) int {
	s := sorter{l: l, t: l.CheckTable(1), order: l.Arg(2)}
	if !s.order.IsNil() {
		l.CheckFunction(2)
	}
	l.writable(s.t)
	s.sort(1, s.t.Len())
	return 0
}

func (s *sorter) less(a, b Value) bool {
	if s.order.IsNil() {
		s.l.Spend(1)
		return s.l.less(a, b)
	}
	return s.l.callMethod(s.order, a, b).Truth()
}

// swapIf swaps the elements at indexes i and j if element j sorts before element i.
func (s *sorter) swapIf(i, j int) {
	a, b := s.t.GetInt(i), s.t.GetInt(j)
	if s.less(b, a) {
		s.t.SetInt(i, b)
		s.t.SetInt(j, a)
	}
}

func (s *sorter) sort(low, up int) {
	for low < up {
		s.swapIf(low, up)
		if up-low == 1 {
			return
		}
		middle := (low + up) / 2
		a, b := s.t.GetInt(middle), s.t.GetInt(low)
		if s.less(a, b) {
			s.t.SetInt(middle, b)
			s.t.SetInt(low, a)
		} else if b = s.t.GetInt(up); s.less(b, a) {
			s.t.SetInt(middle, b)
			s.t.SetInt(up, a)
		}
		if up-low == 2 {
			return
		}
		i := s.partition(low, up, middle)
		if i-low < up-i { // recurse into the smaller half and loop on the larger, to bound the stack depth
			s.sort(low, i-1)
			low = i + 1
		} else {
			s.sort(i+1, up)
			up = i - 1
		}
	}
}

// partition moves the elements less than the pivot before it and returns the pivot's index.
func (s *sorter) partition(low, up, middle int) int {
	pivot := s.t.GetInt(middle)
	s.t.SetInt(middle, s.t.GetInt(up-1))
	s.t.SetInt(up-1, pivot)
	i, j := low, up-1
	for {
		i++
		a := s.t.GetInt(i)
		for ; s.less(a, pivot); a = s.t.GetInt(i) {
			if i > up {
				s.l.Errorf("invalid order function for sorting")
			}
			i++
		}
		j--
		b := s.t.GetInt(j)
		for ; s.less(pivot, b); b = s.t.GetInt(j) {
			if j < low {
				s.l.Errorf("invalid order function for sorting")
			}
			j--
		}
		if j < i {
			break
		}
		s.t.SetInt(i, b)
		s.t.SetInt(j, a)
	}
	a := s.t.GetInt(up - 1)
	s.t.SetInt(up-1, s.t.GetInt(i))
	s.t.SetInt(i, a)
	return i
}
