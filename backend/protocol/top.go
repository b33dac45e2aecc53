package protocol

import (
	"encoding/json"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Top is the load of one period. A proxy answers HOLDFAST.TOP GET with it, as JSON.
type Top struct {
	Seconds  float64    `json:"seconds"`
	Proxies  int        `json:"proxies"`         // how many have measured
	Missing  []string   `json:"missing_proxies"` // the others, whose clients are not counted
	Requests int64      `json:"requests"`
	Bytes    int64      `json:"bytes"` // of requests and replies
	Users    []TopRow   `json:"users"`
	Clients  []TopRow   `json:"clients"`
	Keys     []TopRow   `json:"keys"`
	Replies  []TopReply `json:"largest_replies"`
}

// TopRow is the load of a user, client or key. Its counts may be too low, but never too high.
type TopRow struct {
	Name           TopText    `json:"name"`
	DB             int        `json:"db,omitempty"`
	Requests       int64      `json:"requests"`
	Bytes          int64      `json:"bytes"`
	Client         *TopClient `json:"client,omitempty"`          // for a key, the one with the most requests
	ClientRequests int64      `json:"client_requests,omitempty"` // that client's requests for the key
}

// TopClient identifies a client as CLIENT LIST does.
type TopClient struct {
	ID    int64   `json:"id"`
	Addr  string  `json:"addr"`
	Name  TopText `json:"name"`
	User  TopText `json:"user"`
	Proxy string  `json:"proxy"`
}

// TopReply describes a large reply.
type TopReply struct {
	Bytes   int64      `json:"bytes"`
	Time    int64      `json:"unix_microseconds"`
	Command []TopText  `json:"command"`
	Client  *TopClient `json:"client"`
}

// TopText is a name that may have any bytes. In JSON it is a string if it is printable, and otherwise
// {"base64": "…"}, because a string would lose invalid UTF-8 and pass control characters to a terminal.
type TopText string

type encodedText struct {
	Bytes []byte `json:"base64"`
}

// MarshalJSON implements json.Marshaler.
func (t TopText) MarshalJSON() ([]byte, error) {
	if strings.ContainsFunc(string(t), func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }) {
		return json.Marshal(encodedText{[]byte(t)})
	}
	return json.Marshal(string(t))
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *TopText) UnmarshalJSON(data []byte) error {
	var encoded encodedText
	if json.Unmarshal(data, &encoded) != nil {
		return json.Unmarshal(data, (*string)(t))
	}
	*t = TopText(encoded.Bytes)
	return nil
}
