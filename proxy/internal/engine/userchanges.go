package engine

import (
	"hash/crc32"
	"strings"
	"sync/atomic"

	"holdfast/backend/resp"
)

// userSlot stands for the users whose names have the same hash.
type userSlot uint16

const userSlots = 4096

func slotOfUser(name string) userSlot { return userSlot(crc32.ChecksumIEEE([]byte(name)) % userSlots) }

// userChanges counts the answered requests that may have changed users. What the proxy has cached about a user lasts
// while the count of its slot stays the same, so a command for one user makes the proxy ask again for that user only.
type userChanges struct {
	total  atomic.Uint64
	ofAll  atomic.Uint64 // the requests that name no user
	bySlot [userSlots]atomic.Uint32
}

// Load returns the count for all users together.
func (u *userChanges) Load() uint64 { return u.total.Load() }

func (u *userChanges) of(slot userSlot) uint64 { return u.ofAll.Load() + uint64(u.bySlot[slot].Load()) }

// add counts a request for these users, or for all if there are none.
func (u *userChanges) add(names []string) {
	if u.total.Add(1); len(names) == 0 {
		u.ofAll.Add(1)
	}
	for _, name := range names {
		u.bySlot[slotOfUser(name)].Add(1)
	}
}

// usersNamedBy returns the users of an ACL SETUSER or ACL DELUSER request, and nothing for any other.
func usersNamedBy(request []byte) []string {
	v, _ := resp.Parse(request)
	switch words := v.Strings(); {
	case len(words) < 3:
	case strings.EqualFold(words[1], "setuser"):
		return words[2:3]
	case strings.EqualFold(words[1], "deluser"):
		return words[2:]
	}
	return nil
}

// userChanges returns the count of the requests that may have changed the set's user.
func (s *queueSet) userChanges() uint64 { return s.loop.engine.userChanges.of(s.userSlot) }
