package cluster

import "bytes"

// MayBeMiss reports whether a reply to a read of one key could mean that the key does not exist: it is
// an error that says so, or holds only nulls, zeros, negative integers and empty values.
func MayBeMiss(reply []byte) bool {
	if reply[0] == '-' {
		return bytes.HasPrefix(reply, []byte("-ERR no such key")) || bytes.HasPrefix(reply, []byte("-NOGROUP "))
	}
	for line := range bytes.SplitSeq(reply, []byte("\r\n")) {
		switch string(line) {
		case "", "_", "$-1", "$0", ":0", ":-1", ":-2", "#f", "+none":
		default:
			if line[0] != '*' && line[0] != '%' && line[0] != '~' {
				return false
			}
		}
	}
	return true
}
