package testkit

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"
)

// AwaitReply sends inline requests on a new connection, again and again, until the reply to the last one
// contains want. The requests before it, such as AUTH, must succeed. The server may still be starting.
//
// A reply is matched as its values, each followed by a space and without its type: a string, a number or the
// text of an error. The fields of a map therefore read "name value ".
func AwaitReply(t testing.TB, addr, want string, requests ...string) {
	t.Helper()
	// A whole group may have to recover first, which takes longer than what Eventually waits for.
	Within(t, 3*Timeout, fmt.Sprintf("%s answers %q with %q", addr, requests, want), func() error {
		got, err := lastReply(addr, requests)
		if err == nil && !strings.Contains(got, want) {
			err = fmt.Errorf("it answers %q", got)
		}
		return err
	})
}

// attemptTimeout limits one attempt of AwaitReply, so that a connection that hangs does not use up the whole wait.
const attemptTimeout = 15 * time.Second

func lastReply(addr string, requests []string) (values string, err error) {
	conn, err := net.DialTimeout("tcp", addr, attemptTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(attemptTimeout))
	in := bufio.NewReader(conn)
	for i, request := range requests {
		if _, err := io.WriteString(conn, request+"\r\n"); err != nil {
			return "", err
		}
		values = ""
		frame, err := readReply(in, func(value []byte) { values += string(value) + " " })
		if err != nil {
			return "", err
		}
		if frame[0] == '-' && i < len(requests)-1 {
			return "", fmt.Errorf("%s: %s", request, values)
		}
	}
	return values, nil
}

// readReply returns the bytes of one reply, or after an error those that it has read. It calls visit, unless
// that is nil, for each value that is not an aggregate. It does not use package resp, whose own tests may
// import testkit.
func readReply(in *bufio.Reader, visit func(value []byte)) (frame []byte, err error) {
	for missing := 1; missing > 0; missing-- {
		line, err := in.ReadBytes('\n')
		if frame = append(frame, line...); err != nil {
			return frame, err
		}
		if len(line) < 3 || line[len(line)-2] != '\r' {
			return frame, fmt.Errorf("malformed line %q", line)
		}
		kind, value := line[0], line[1:len(line)-2]
		if strings.IndexByte("+-:_,#(", kind) < 0 {
			n, err := strconv.Atoi(string(value))
			switch {
			case err != nil || n < -1 || strings.IndexByte("$=!*~>%|", kind) < 0:
				return frame, fmt.Errorf("malformed line %q", line)
			case n == -1: // the null of RESP2
				value = nil
			case kind == '$' || kind == '=' || kind == '!':
				value = make([]byte, n+2)
				read, err := io.ReadFull(in, value)
				if frame = append(frame, value[:read]...); err != nil {
					return frame, err
				}
				value = value[:n]
			default:
				missing += children(kind, n)
				continue
			}
		}
		if visit != nil {
			visit(value)
		}
	}
	return frame, nil
}

// children returns how many values follow the header of an aggregate of length n.
func children(kind byte, n int) int {
	switch kind {
	case '%':
		return 2 * n
	case '|':
		return 2*n + 1 // attributes precede the value that they describe
	}
	return n
}
