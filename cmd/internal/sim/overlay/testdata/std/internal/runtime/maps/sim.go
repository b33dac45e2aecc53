package maps

import (
	"internal/abi"
	"unsafe"
)

// simHash gives all keys that contain an address the same hash, because addresses differ between runs and would decide
// the order of iteration. Such a map must stay within one table, which holds 896 entries.
func simHash(m *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	if simHasAddress(m.Key, key) {
		return seed
	}
	return m.Hasher(key, seed)
}

func simHasAddress(t *abi.Type, value unsafe.Pointer) bool {
	switch t.Kind() {
	case abi.Pointer, abi.UnsafePointer, abi.Chan, abi.Interface:
		return *(*unsafe.Pointer)(value) != nil
	case abi.Struct:
		for _, field := range t.StructType().Fields {
			if field.Typ.Pointers() && simHasAddress(field.Typ, unsafe.Add(value, field.Offset)) {
				return true
			}
		}
	}
	return false
}
