package workload

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// state is the content of one key in a single Redis.
type state struct {
	value string // a list's elements are separated by spaces; empty if the key does not exist
	// The key expires at some time between these two, because nobody knows exactly when its SET ran. Both are 0 for a
	// key without a time to live.
	expiresFrom, expiresBy instant
}

// outcomes returns the states in which the step can leave s, given the reply that its client got.
func (s state) outcomes(st *step, evicts bool) (next []state) {
	volatile := s.expiresBy != 0
	if !volatile || st.op.sent <= s.expiresBy {
		if after, ok := s.execute(st); ok {
			next = append(next, after)
		}
	}
	if expired := s.expiresFrom <= st.latest; volatile && (expired || evicts) {
		if after, ok := (state{}).execute(st); ok {
			if expired && st.op.isRead() { // a replica hides the key without deleting it
				after = s
			}
			next = append(next, after)
		}
	}
	return next
}

// execute runs the step's commands, and reports whether their result fits the reply.
func (s state) execute(st *step) (state, bool) {
	o := st.op
	if o.watch != nil && o.basis.reply != cmp.Or(s.value, null) {
		return s, false
	}
	replies := make([]string, len(o.commands))
	for i, c := range o.commands {
		s, replies[i] = s.apply(c, st)
	}
	reply := replies[0]
	if o.isTransaction() {
		reply = array(replies...)
	}
	return s, st.optional || !o.answered() || reply == o.reply
}

func (s state) apply(c command, st *step) (next state, reply string) {
	old := cmp.Or(s.value, null)
	switch c[0] {
	case "GET":
		return s, old
	case "GETDEL":
		return state{}, old
	case "SET":
		return s.set(c[2], c[3:], st)
	case "EVAL", "EVALSHA":
		return state{value: c[4]}, old
	case "INCRBY":
		sum := number(s.value) + number(c[2])
		return state{value: strconv.Itoa(sum)}, integer(sum)
	case "LRANGE":
		return s, array(s.value)
	case "RPUSH":
		list := strings.TrimSpace(s.value + " " + c[2])
		return state{value: list}, integer(1 + strings.Count(list, " "))
	case "LPOP", "BLPOP":
		first, rest, _ := strings.Cut(s.value, " ")
		if c[0] == "BLPOP" && first != "" {
			first = array(c[1], first)
		}
		return state{value: rest}, cmp.Or(first, null)
	}
	panic("the model lacks " + c[0])
}

func (s state) set(value string, options []string, st *step) (next state, reply string) {
	next.value = value
	if i := slices.Index(options, "PX"); i >= 0 {
		ttl := time.Duration(number(options[i+1])) * time.Millisecond
		next.expiresFrom, next.expiresBy = st.earliest.add(ttl-timerSlack), st.latest.add(ttl+timerSlack)
	}
	switch {
	case slices.Contains(options, "NX") && s.value != "":
		return s, null
	case slices.Contains(options, "GET"):
		return next, cmp.Or(s.value, null)
	}
	return next, "+OK"
}

// number returns 0 for a missing key.
func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}
