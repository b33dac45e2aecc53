package lua

// OpenCoroutine adds the coroutine library.
func (w *World) OpenCoroutine() {
	t := NewTable(0, 8)
	t.Register(map[string]Native{
		"create": func(l *Thread) int { return l.returns(Of(newCoroutine(l))) },
		"wrap": func(l *Thread) int {
			t := newCoroutine(l)
			return l.returns(Of(NewNative("wrap", func(l *Thread) int { return resumeWrapped(l, t) })))
		},
		"resume": coroutineResume,
		"yield":  func(l *Thread) int { return l.Yield(l.pushArgs(1)) },
		"status": func(l *Thread) int { return l.returns(Str(checkCoroutine(l).Status(l))) },
		"running": func(l *Thread) int {
			if l == l.world.main {
				return l.returns(nilValue)
			}
			return l.returns(Of(l))
		},
	})
	w.Globals.SetString("coroutine", Of(t))
}

func newCoroutine(l *Thread) *Thread {
	f := l.Arg(1).AsFunction()
	if f == nil || f.proto == nil {
		l.ArgError(1, "Lua function expected")
	}
	return l.NewThread(f)
}

func checkCoroutine(l *Thread) *Thread {
	t, is := l.Arg(1).ref.(*Thread)
	if !is {
		l.ArgError(1, "coroutine expected")
	}
	return t
}

func coroutineResume(l *Thread) int {
	t := checkCoroutine(l)
	if status := t.Status(l); status != "suspended" {
		return l.returns(False, Str("cannot resume "+status+" coroutine"))
	}
	l.Push(True)
	at := l.top - 1
	n, ok := l.Resume(t, l.pushArgs(2))
	l.stack[at] = Bool(ok)
	return n + 1
}

func resumeWrapped(l *Thread, t *Thread) int {
	if status := t.Status(l); status != "suspended" {
		l.Errorf("cannot resume %s coroutine", status)
	}
	n, ok := l.Resume(t, l.pushArgs(1))
	if !ok {
		v := l.Pop()
		if text, is := v.ToText(); is {
			v = Str(l.Where(1) + text)
		}
		l.Fail(v)
	}
	return n
}
