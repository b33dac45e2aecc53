// Package resp implements RESP2 and RESP3: it finds requests and replies in a byte stream and appends replies
// to a buffer. ParseInfo parses the text of INFO replies.
//
// It does no I/O and keeps no goroutine. Everything that a parse returns aliases the caller's buffer and is
// valid only until that buffer changes. Parsers are resumable: they never rescan an incomplete frame, so a
// large request that arrives in small reads takes linear time.
//
// The package decides nothing about commands, and it does not convert replies between protocol versions.
package resp
