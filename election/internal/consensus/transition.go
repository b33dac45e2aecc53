package consensus

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
)

// protection is what a raft connection shows of the protections that follow from the client port's: Passwords.Implied
// and TLS.Implied.
type protection struct {
	Key string `json:"key,omitempty"` // see Passwords.impliedKey
	TLS bool   `json:"tls,omitempty"`
}

// transition lets members change their protection one at a time, and keep their quorum:
//
//  1. A member with a new log requires its protection of everybody.
//  2. When its protection changes, it still accepts and offers the former one to its known members. The former
//     protection of a log from 0.5.0 is none.
//  3. That ends for a member once that member has shown the present protection as its own.
//  4. A member that has gone back to 0.5.0 needs no protection again (see Node.NoteLogin).
//
// The state survives restarts. The zero value wants no protection.
type transition struct {
	mu    sync.Mutex
	state transitionState
	store *writeBehind // nil until the log is open
}

type transitionState struct {
	Wanted protection            `json:"wanted"`
	Behind map[string]protection `json:"behind,omitempty"` // by raft address: the members that may show something else
}

// transitionKey is the key of the transitionState in raft.db. A log that never had a protection lacks it.
const transitionKey = "HoldfastTransition"

// loadTransition returns the stored state. It discards one that 0.5.0 has ignored meanwhile, because the other members
// may have gone back too. It must be called before raft can change the term.
func loadTransition(store *writeBehind) (state transitionState) {
	stored, err := store.Get([]byte(transitionKey))
	if err != nil {
		return state
	}
	if !store.isStampCurrent() || json.Unmarshal(stored, &state) != nil {
		state = transitionState{}
		state.save(store)
	}
	return state
}

func (s transitionState) save(store *writeBehind) {
	data, _ := json.Marshal(s) // no field can fail to marshal
	store.setStamped(transitionKey, data)
}

// next returns the state for a configuration that wants the given protection. hasPassword says that it requires a
// password, to which there is no exception.
func (s transitionState) next(wanted protection, hasPassword bool, others []Member) transitionState {
	next := transitionState{Wanted: wanted}
	for _, m := range others {
		former := s.of(m.Addr)
		former.TLS = former.TLS && wanted.TLS
		if hasPassword {
			former.Key = ""
		}
		next = next.with(m.Addr, former)
	}
	return next
}

// of returns the protection that is enough for the sentinel at addr.
func (s transitionState) of(addr string) protection {
	if former, isBehind := s.Behind[addr]; isBehind {
		return former
	}
	return s.Wanted
}

// with returns a copy in which p is enough for the member at addr.
func (s transitionState) with(addr string, p protection) transitionState {
	behind := map[string]protection{}
	maps.Copy(behind, s.Behind)
	behind[addr] = p
	if p == s.Wanted {
		delete(behind, addr)
	}
	return transitionState{Wanted: s.Wanted, Behind: behind}
}

// all returns each protection that is enough for some sentinel.
func (s transitionState) all() []protection {
	return slices.AppendSeq([]protection{s.Wanted}, maps.Values(s.Behind))
}

// current returns the state, which is never modified.
func (t *transition) current() transitionState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state
}

// begin sets the first state of an open log.
func (t *transition) begin(store *writeBehind, stored, first transitionState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.store, t.state = store, stored
	t.set(first)
}

func (t *transition) update(change func(transitionState) transitionState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.set(change(t.state))
}

func (t *transition) set(next transitionState) {
	if next.Wanted != t.state.Wanted || !maps.Equal(next.Behind, t.state.Behind) {
		t.state = next
		next.save(t.store)
	}
}
