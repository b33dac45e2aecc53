package rdb

import (
	"bytes"
	"errors"
)

// AppendFunctions appends the reply of FUNCTION DUMP: the source code of each library, encoded as in a
// snapshot, followed by the RDB version and a checksum.
func AppendFunctions(out []byte, codes []string) []byte {
	w := Writer{buf: out}
	for _, code := range codes {
		w.function(code)
	}
	return seal(w.buf, len(out), writeVersion)
}

// Errors of FUNCTION RESTORE. The texts match Redis.
var (
	errOldFunction     = errors.New("ERR Pre-GA function format not supported")
	errNoFunction      = errors.New("ERR given type is not a function")
	errFunctionPayload = errors.New("ERR Failed loading library code")
)

// Functions returns the code of the libraries in a payload of FUNCTION DUMP. The error is
// ErrDumpVersion or another error with Redis's text.
func Functions(payload []byte) ([][]byte, error) {
	body, err := unseal(payload, true)
	if err != nil {
		return nil, err
	}
	const ahead = 512 // a small buffer suffices, since the payload is in memory
	var codes [][]byte
	for r := newReader(bytes.NewReader(body), ahead); r.at < int64(len(body)); {
		op, err := r.byte()
		switch {
		case err != nil:
			return nil, errFunctionPayload
		case op == opFunction:
			return nil, errOldFunction
		case op != opFunction2:
			return nil, errNoFunction
		}
		code, err := r.text()
		if err != nil {
			return nil, errFunctionPayload
		}
		codes = append(codes, bytes.Clone(code))
	}
	return codes, nil
}
