package stateful

// identity checks that a connection keeps its name, its user and its database.
func identity(v *visit) {
	const user, password = "stateful", "stateful-password"
	c := v.dial(nil)
	c.do("ACL", "SETUSER", user, "on", ">"+password, "~stateful:*", "+@all")
	c.do("AUTH", user, password)
	c.do("CLIENT", "SETNAME", v.name)
	var counters [3]int64 // by database
	for v.next() {
		db := v.r.IntN(len(counters))
		if v.r.IntN(2) == 0 {
			c.do("SELECT", db)
		} else {
			c.do("MULTI")
			c.do("SELECT", db)
			c.do("INCR", v.key("counter"))
			v.pause()
			c.do("EXEC")
			counters[db]++
		}
		v.pause()
		counters[db]++
		count := c.do("INCR", v.key("counter")).Int
		v.expect(count == counters[db], "INCR in database %d got %d; the databases should have %v", db, count, counters)
		name, login := c.do("CLIENT", "GETNAME").Text, c.do("ACL", "WHOAMI").Text
		v.expect(name == v.name && login == user, "the connection has the name %q and the user %q", name, login)
	}
}
