package ackgate

import "time"

// leastGrace is the shortest time that replies keep waiting after a holder's last report of a slow read.
// Within it, the holder acknowledges or the sentinels lower write-acks.
const leastGrace = 2 * time.Second

// Patience returns how long a reply may wait for acknowledgements before it becomes -NOACKS, or 0 for no
// limit. That is timeout (write-acks-timeout), unless a holder has just reported that a slow read delays
// it. Writes then wait for the read as they would at a single server, so busyLimit (busy-command-limit)
// is added. sinceReading is the age of the last such report.
func Patience(timeout, busyLimit, sinceReading time.Duration) time.Duration {
	grace := max(timeout, leastGrace)
	switch {
	case timeout == 0 || sinceReading > grace:
		return timeout
	case busyLimit == 0:
		return 0
	}
	return busyLimit + grace
}
