package stateful

import "fmt"

// tail checks that a blocked XREAD from $ gets the next entry of a stream, and no other.
func tail(v *visit) {
	stream, writer, reader := v.key("stream"), v.dial(nil), v.dial(nil)
	for v.next() {
		reader.send("XREAD", "BLOCK", blockLimit.Milliseconds(), "STREAMS", stream, "$")
		v.pause()
		want := addEntry(writer, stream)
		got := reader.receiveWoken()
		// A write that is in flight together with the query for $ may count as earlier.
		overtaken := v.delayed(reader.sent, reader.sent.Add(shortestPause))
		v.expectUnless(overtaken, got != "", "XREAD from $ has missed %q", want)
		v.expect(got == want, "XREAD from $ got %q, want %q", got, want)
	}
}

// addEntry adds an entry to a stream, and returns the reply that its reader should get.
func addEntry(writer *conn, stream string) string {
	round := writer.v.round
	writer.do("XADD", stream, "MAXLEN", 3, round, "field", "value")
	return fmt.Sprintf("%s %d-0 field value", stream, round)
}
