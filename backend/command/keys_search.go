package command

import "slices"

// searchKeys finds the keys of commands for which the static key specifications are not enough,
// because the keys' positions or (for SET, DELEX and BITFIELD) flags depend on options. For other commands it
// is called only with invalid requests, and finds no keys.
func (c *Command) searchKeys(args [][]byte, visit func(int, KeyFlags)) {
	if !c.ArityOK(len(args)) {
		return
	}
	switch c.Name {
	case "set":
		visit(1, setUse(args))
	case "delex":
		visit(1, delexUse(args))
	case "bitfield":
		visit(1, bitfieldUse(args))
	case "sort":
		visit(1, KeyRO|KeyAccess)
		sortStore(args, visit)
	case "georadius", "georadiusbymember":
		visit(1, KeyRO|KeyAccess)
		geoStores(args, c.Specs[1].From, visit)
	case "sort_ro":
		visit(1, KeyRO|KeyAccess)
	case "pfmerge": // without a source; Redis 7.2 finds no key here, and so skips the ACL check
		visit(1, c.Specs[0].Flags)
	case "migrate":
		migrateKeys(args, visit)
	}
}

// setUse returns the key flags of SET, which also reads the key if it has the GET option (db.c, setGetKeys).
func setUse(args [][]byte) KeyFlags {
	use := KeyOW | KeyUpdate
	for _, word := range args[3:] {
		if equalFold("get", word) {
			return KeyRW | KeyAccess | KeyUpdate
		}
		if comparesValue(word) {
			use = KeyRW | KeyUpdate
		}
	}
	return use
}

// delexUse returns the key flags of DELEX, which depends on the key's value only if it has a condition.
func delexUse(args [][]byte) KeyFlags {
	if slices.ContainsFunc(args[2:], comparesValue) {
		return KeyRW | KeyDelete
	}
	return KeyRM | KeyDelete
}

// comparesValue reports whether word is an option of SET or DELEX that tests the key's current value.
func comparesValue(word []byte) bool {
	return equalFold("ifeq", word) || equalFold("ifne", word) || equalFold("ifdeq", word) || equalFold("ifdne", word)
}

// bitfieldUse returns the key flags of BITFIELD, which is read-only if all operations are GET. Unknown
// operations count as writes (db.c, bitfieldGetKeys).
func bitfieldUse(args [][]byte) KeyFlags {
	for i := 2; i < len(args); {
		left := len(args) - i - 1
		switch {
		case equalFold("get", args[i]) && left >= 2:
			i += 3
		case equalFold("overflow", args[i]) && left >= 1:
			i += 2
		default:
			return KeyRW | KeyAccess | KeyUpdate
		}
	}
	return KeyRO | KeyAccess
}

// migrateKeys finds MIGRATE's single key, or the keys after KEYS. It skips the arguments of AUTH and AUTH2,
// which could be the word KEYS (db.c, migrateGetKeys).
func migrateKeys(args [][]byte, visit func(int, KeyFlags)) {
	const use = KeyRW | KeyAccess | KeyDelete
	for i := 6; i < len(args); i++ {
		switch {
		case equalFold("keys", args[i]):
			if len(args[3]) > 0 {
				return // invalid: the single-key argument is also set
			}
			for i++; i < len(args); i++ {
				visit(i, use)
			}
			return
		case equalFold("auth", args[i]):
			i++
		case equalFold("auth2", args[i]):
			i += 2
		}
	}
	visit(3, use)
}

// sortStore finds the key after SORT's last STORE option. It skips the arguments of BY, GET and LIMIT (db.c,
// sortGetKeys).
func sortStore(args [][]byte, visit func(int, KeyFlags)) {
	store := -1
	for i := 2; i < len(args); i++ {
		switch {
		case equalFold("limit", args[i]):
			i += 2
		case equalFold("get", args[i]), equalFold("by", args[i]):
			i++
		case equalFold("store", args[i]) && i+1 < len(args):
			i++
			store = i
		}
	}
	if store > 0 {
		visit(store, KeyOW|KeyUpdate)
	}
}

// geoStores finds the key after every STORE and STOREDIST among the options, which begin at args[from].
// The key specifications find only the first of each, but the command writes to the last.
func geoStores(args [][]byte, from int, visit func(int, KeyFlags)) {
	for i := from; i+1 < len(args); i++ {
		if equalFold("store", args[i]) || equalFold("storedist", args[i]) {
			i++
			visit(i, KeyOW|KeyUpdate)
		}
	}
}
