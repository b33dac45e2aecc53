package script

import "testing"

// These are the results of Redis 7.4 on x86-64. A node must give them on every processor.
func TestNumbersOutOfRange(t *testing.T) {
	e := New("7.2.6")
	for expression, want := range map[string]string{
		"bit.band(1734199275550 * 4096 + 9, 0xfff)": "4",
		"bit.tobit(1/0)":                                   "0",
		"string.format('%d', 2^63)":                        "-9223372036854775808",
		"string.format('%x %x %x', 2^63, 2^64, -1)":        "8000000000000000 0 ffffffffffffffff",
		"#string.format('%c', 2^32 + 65)":                  "0",
		"struct.unpack('I8', struct.pack('I8', 2^64))":     "0",
		"cmsgpack.pack(2^63):byte()":                       "202",
		"cjson.encode({[2^31] = 1})":                       `{"2147483648":1}`,
		"cjson.encode({'a', [1700000000123] = 'b'})":       `{"1":"a","1700000000123":"b"}`,
		"tonumber(('9'):rep(400))":                         "inf",
		"tonumber('fffffffffffffffffz', 16)":               "nil",
		"struct.pack('>d', tonumber('nan')):byte(8)":       "0",
		"select(2, pcall(cjson.encode, {[2^31 - 1] = 1}))": "Cannot serialise table: excessively sparse array",
	} {
		h := newHost()
		eval(e, h, 2, "redis.call('set', 'k', tostring(("+expression+")))", "0")
		if got := h.keys["k"]; got != want {
			t.Errorf("%s is %q, want %q", expression, got, want)
		}
	}
}

// Commands get numbers in the format of Redis 7.4, which differs from that of Redis 7.0.
func TestNumbersAsArguments(t *testing.T) {
	e := New("7.2.6")
	for number, want := range map[string]string{
		"0.1": "0.1", "1e9": "1000000000", "2^62": "4611686018427387904", "2^64": "18446744073709552000", "1e30": "1e+30",
		"tonumber('-0')": "0", "-1/0": "-inf", "tonumber('nan')": "nan", "tonumber('-nan')": "-nan",
	} {
		h := newHost()
		eval(e, h, 2, "redis.call('set', 'k', "+number+")", "0")
		if got := h.keys["k"]; got != want {
			t.Errorf("%s is passed as %q, want %q", number, got, want)
		}
	}
}
