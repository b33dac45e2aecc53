package dense

// Set is a Map without values.
type Set[K comparable] struct{ Map[K, struct{}] }

// Add adds a member, and reports whether it is new.
func (s *Set[K]) Add(member K) (added bool) { return s.Put(member, struct{}{}) }

// All iterates over the members, like Map.Keys.
func (s Set[K]) All(yield func(K) bool) { s.Keys(yield) }

// Index maps keys to sets, such as channels to their subscribers. It has only the keys whose sets are not empty. The
// zero value is empty.
type Index[K, M comparable] struct{ sets Map[K, Set[M]] }

// Len returns the number of keys.
func (x *Index[K, M]) Len() int { return x.sets.Len() }

// Of returns the members of a key, which the caller must not change.
func (x *Index[K, M]) Of(key K) Set[M] { return x.sets.Get(key) }

// Add adds a member to the set of a key.
func (x *Index[K, M]) Add(key K, member M) {
	set, known := x.sets.Lookup(key)
	set.Add(member)
	if !known {
		x.sets.Put(key, set)
	}
}

// Remove removes a member from the set of a key.
func (x *Index[K, M]) Remove(key K, member M) {
	set := x.sets.Get(key)
	if set.Delete(member) && set.Len() == 0 {
		x.sets.Delete(key)
	}
}

// All iterates over the keys and their members.
func (x *Index[K, M]) All(yield func(K, Set[M]) bool) { x.sets.All(yield) }

// Bytes returns the memory that the keys take. It leaves out the members, and what the keys refer to.
func (x *Index[K, M]) Bytes() int { return x.sets.Bytes() + x.Len()*MapBytes }
