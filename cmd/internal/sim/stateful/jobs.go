package stateful

import "fmt"

// jobs checks that a blocked worker gets each job once, and that the job is kept until the worker confirms it.
func jobs(v *visit) {
	oneOf(v.r, streamJobs, listJobs)(v, v.dial(nil), v.dial(nil))
}

func streamJobs(v *visit, writer, worker *conn) {
	stream := v.key("stream")
	writer.do("XGROUP", "CREATE", stream, "workers", "$", "MKSTREAM")
	for v.next() {
		worker.send("XREADGROUP", "GROUP", "workers", "worker", "BLOCK", blockLimit.Milliseconds(), "STREAMS", stream, ">")
		v.pause()
		want := addEntry(writer, stream)
		got := worker.receiveWoken()
		v.expect(got == want, "XREADGROUP got %q, want %q", got, want)
		if previous := v.round - 1; previous > 0 { // it has been pending during the pause
			v.expect(worker.do("XACK", stream, "workers", previous).Int == 1, "entry %d was not pending", previous)
		}
	}
}

func listJobs(v *visit, writer, worker *conn) {
	queue, taken := v.key("queue"), v.key("taken")
	for v.next() {
		worker.send("BLMOVE", queue, taken, "LEFT", "RIGHT", blockLimit.Seconds())
		v.pause()
		writer.do("RPUSH", queue, v.round)
		got := worker.receiveWoken()
		v.expect(got == fmt.Sprint(v.round), "BLMOVE got %q, want %d", got, v.round)
		if previous := v.round - 1; previous > 0 {
			copies := worker.do("LREM", taken, 0, previous).Int
			v.expect(copies == 1, "BLMOVE has left %d copies of job %d", copies, previous)
		}
	}
}
