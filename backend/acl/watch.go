package acl

import (
	"fmt"
	"hash/crc32"
)

// assign gives a user new rights, or gone, and tells OnChange. The caller holds mu.
func (u *Users) assign(user *User, r *rights) {
	rules := func() string {
		if now := user.now.Load(); now == nil || now == gone || u.OnChange == nil {
			return ""
		}
		return user.Rules()
	}
	before := rules()
	user.now.Store(r)
	if after := rules(); after != before {
		u.OnChange(user.name, before, after)
	}
}

// Checksums returns a checksum of each user's rules, or nil if there are more than limit users. Only the number of
// passwords enters it, so it may be published.
func (u *Users) Checksums(limit int) map[string]string {
	u.mu.RLock()
	defer u.mu.RUnlock()
	if len(u.byName) > limit {
		return nil
	}
	sums := map[string]string{}
	for name, user := range u.byName {
		r := user.now.Load()
		sums[name] = fmt.Sprintf("%x", crc32.ChecksumIEEE(fmt.Append(nil, r.enabled, r.noPass, len(r.passwords), user.Grants())))
	}
	return sums
}
