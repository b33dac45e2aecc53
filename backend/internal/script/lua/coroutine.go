package lua

// A coroutine runs inside the call that resumes it. It can yield only across Lua frames: a Go function
// in between, such as pcall or a metamethod call, could not be resumed.

// NewThread makes a coroutine that will run a function.
func (l *Thread) NewThread(f *Function) *Thread {
	l.take(threadSize)
	t := l.world.newThread()
	t.env = l.env
	t.Push(Of(f))
	return t
}

// Status returns what coroutine.status reports for l. The argument is the thread that asks.
func (l *Thread) Status(by *Thread) string {
	switch {
	case l == by:
		return "running"
	case l.status == suspended, l.status == ready && l.top > 0:
		return "suspended"
	case l.status == normal || l.status == running:
		return "normal"
	}
	return "dead"
}

// Resume resumes coroutine t with the n arguments on top of l's stack. They are replaced by its
// results, its yielded values or its error.
func (l *Thread) Resume(t *Thread, n int) (results int, ok bool) {
	args := l.top - n
	results, err := t.resume(l, l.stack[args:l.top])
	l.top = args
	if err != nil {
		if err.Final {
			panic(err)
		}
		l.Push(err.Value)
		return 1, false
	}
	l.grow(l.top + results + spare)
	copy(l.stack[l.top:], t.stack[t.top-results:t.top])
	l.top += results
	t.top -= results
	return results, true
}

func (l *Thread) resume(by *Thread, args []Value) (results int, err *Error) {
	if status := l.Status(by); status != "suspended" {
		text := "cannot resume non-suspended coroutine"
		if status == "dead" {
			text = "cannot resume dead coroutine"
		}
		return 0, &Error{Value: Str(text)}
	}
	if by.nesting >= maxDepth {
		return 0, &Error{Value: Str("C stack overflow")}
	}
	before := by.status
	by.status = normal
	l.nesting = by.nesting + 1
	l.ground = l.nesting
	defer func() {
		by.status = before
		if err = caught(recover()); err != nil {
			l.status, results = dead, 0
			l.closeUpvalues(0)
		}
	}()
	begins := l.status == ready
	l.status = running
	if begins {
		l.grow(l.top + len(args) + spare)
		l.top += copy(l.stack[l.top:], args)
		if l.begin(l.top-len(args)-1, anyNumber) {
			l.frame().boundary = true
			l.run()
		}
	} else {
		l.grow(l.top + len(args) + spare)
		from := l.top
		l.top += copy(l.stack[from:], args)
		wants := l.frame().wants
		l.finish(from, len(args)) // the arguments become the results of yield
		if wants != anyNumber {
			l.top = l.frame().end
		}
		l.run()
	}
	if l.status == suspended {
		return l.yielded, nil
	}
	l.status = dead
	return l.top, nil
}

// Yield suspends the coroutine and passes the top n stack values to its resumer. The calling Go
// function must return Yield's result.
func (l *Thread) Yield(n int) int {
	if l.nesting > l.ground || l == l.world.main {
		l.Fail(Str(l.Where(0) + "attempt to yield across metamethod/C-call boundary"))
	}
	l.status, l.yielded = suspended, n
	return -1
}
