package commands

import (
	"errors"
	"strings"
	"testing"

	"holdfast/backend/internal/store"
)

// letPass advances the clock by ms.
func (r *rig) letPass(ms int64) {
	r.Now += ms
	r.Store.SetNow(r.Now)
}

// inHashEncodings runs a test twice, with the hash h = {a: 1, b: 2, c: 3} as a listpack and as a table.
func inHashEncodings(t *testing.T, test func(r *rig)) {
	for name, value := range map[string]string{"listpack": "x", "hashtable": strings.Repeat("x", 100)} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.do("HSET", "h", "a", value)
			r.script("HSET h a 1 b 2 c 3 => :2\nOBJECT ENCODING h => " + name)
			test(r)
		})
	}
}

func TestFieldExpiryCommands(t *testing.T) {
	inHashEncodings(t, func(r *rig) {
		r.script(`
			HEXPIRE none 10 FIELDS 2 a b => [:-2 :-2]
			HTTL none FIELDS 1 a => [:-2]
			HGETDEL none FIELDS 1 a => [nil]
			HPEXPIRE h 1001 FIELDS 2 a x => [:1 :-2]
			HTTL h FIELDS 3 a b x => [:2 :-1 :-2]
			HPTTL h FIELDS 1 a => [:1001]
			HEXPIRETIME h FIELDS 1 a => [:1700000002]
			HPEXPIRETIME h FIELDS 1 a => [:1700000001001]
			HEXPIRE h 20 XX FIELDS 2 a b => [:1 :0]
			HEXPIRE h 30 FIELDS 2 a b GT => [:1 :0]
			HEXPIRE h 25 XX LT FIELDS 2 a b => [:1 :0]
			HEXPIRE h 25 LT FIELDS 2 a b => [:0 :1]
			HEXPIREAT h 1700000040 NX FIELDS 3 a c c => [:0 :1 :0]
			HINCRBY h a 1 => :2
			HINCRBYFLOAT h a 0.5 => 2.5
			HSET h b 4 => :0
			HSETEX h KEEPTTL FIELDS 2 c 5 d 6 => :1
			HTTL h FIELDS 4 a b c d => [:25 :-1 :40 :-1]
			HPERSIST h FIELDS 3 a b x => [:1 :-1 :-2]
			HSETEX h FNX FIELDS 2 x 1 a 1 => :0
			HSETEX h FXX FIELDS 2 a 1 x 1 => :0
			HSETEX h NX FIELDS 1 x 1 => :0
			HSETEX none XX FIELDS 1 x 1 => :0
			HSETEX none FXX FIELDS 1 x 1 => :0
			HSETEX none PX 0 FIELDS 1 x 1 => :1
			EXISTS none => :0
			HSETEX h FIELDS 1 fields ex XX FNX EX 7 => :1
			HGETEX h FIELDS 2 fields x => [ex nil]
			HGETEX h PX 9000 FIELDS 1 a => [2.5]
			HGETEX h PERSIST FIELDS 1 c => [5]
			HTTL h FIELDS 3 fields a c => [:7 :9 :-1]
			HGETDEL h FIELDS 3 a a b => [2.5 nil 4]
			HGETEX h EXAT 1 FIELDS 2 c c => [5 nil]
			HPEXPIREAT h 0 FIELDS 3 d fields d => [:2 :2 :-2]
			EXISTS h => :0
		`)
	})
}

func TestFieldExpiryErrors(t *testing.T) {
	newRig(t).script(`
		SET s v => OK
		HEXPIRE s x FIELDS 1 a => -` + errWrongType + `
		HSETEX s FIELDS 1 a 1 => -` + errWrongType + `
		HSETEX s EX x FIELDS 1 a 1 => -` + errNotInt + `
		HEXPIRE h -1 FIELDS 1 a => -ERR invalid expire time, must be >= 0
		HPEXPIREAT h 70368744177663 FIELDS 1 a => [:-2]
		HPEXPIREAT h 70368744177664 FIELDS 1 a => -ERR invalid expire time in 'hpexpireat' command
		HEXPIRE h 9223372036854775807 FIELDS 1 a => -ERR invalid expire time in 'hexpire' command
		HEXPIRE h 1 NX GT FIELDS 1 a => -ERR Multiple condition flags specified
		HEXPIRE h 1 NX NX NX => -ERR missing FIELDS argument
		HEXPIRE h 1 NX NX FIELDS => -ERR FIELDS requires at least numfields and one field argument
		HEXPIRE h 1 FIELDS 2 a => -ERR wrong number of arguments
		HEXPIRE h 1 FIELDS 1 a b => -ERR unknown argument: b
		HGETEX h FIELDS 1 a FIELDS 1 b => -ERR FIELDS keyword specified multiple times
		HGETEX h EX 1 FIELDS => -ERR wrong number of arguments for 'hgetex' command
		HGETEX h FIELDS 1 a EX => -ERR missing expire time
		HGETEX h KEEPTTL FIELDS 1 a => -ERR unknown argument: KEEPTTL
		HGETEX h EXAT 0 PERSIST FIELDS 1 a => -ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified
		HSETEX h FNX FXX FIELDS 1 a 1 => -ERR Only one of FXX or FNX arguments can be specified
		HSETEX h NX XX FIELDS 1 a 1 => -ERR syntax error
		HSETEX h FIELDS 2 a 1 b => -ERR wrong number of arguments
		HSETEX h FIELDS 4611686018427387904 a 1 => -ERR invalid number of fields
		HTTL h FIELD 1 a => -ERR Mandatory argument FIELDS is missing or not at the right position
		HPERSIST h FIELDS 0 a => -ERR Number of fields must be a positive integer
		EXISTS h => :0
	`)
}

func TestFieldExpiryEffects(t *testing.T) {
	r := newRig(t)
	for _, step := range []struct{ request, replicated, events string }{
		{"HSETEX h KEEPTTL FIELDS 2 a 1 b 2", "HSET h a 1 b 2", "hset h"},
		{"HPERSIST h FIELDS 1 a", "", ""},
		{"HEXPIRE h 1 NX FIELDS 2 x a", "HPEXPIREAT h 1700000001000 FIELDS 1 a", "hexpire h"},
		{"HINCRBYFLOAT h a 0.5", "HSET h a 1.5; HPEXPIREAT h 1700000001000 FIELDS 1 a", "hincrbyfloat h"},
		{"HINCRBYFLOAT h b 0.5", "HSET h b 2.5", "hincrbyfloat h"},
		{"HSETEX h FXX KEEPTTL FIELDS 2 a 1 b 2", "HSET h a 1 b 2; HPEXPIREAT h 1700000001000 FIELDS 1 a", "hset h"},
		{"HSETEX h FIELDS 1 c 3 XX PX 5", "HSET h c 3; HPEXPIREAT h 1700000000005 FIELDS 1 c", "hset h, hexpire h"},
		{"HGETEX h PERSIST FIELDS 2 a b", "HPERSIST h FIELDS 1 a", "hpersist h"},
		{"HGETEX h FIELDS 1 c", "", ""},
		{"HGETDEL h FIELDS 2 a x", "HDEL h a", "hdel h"},
		{"HEXPIRE h 0 FIELDS 2 b c", "HDEL h b c", "hdel h, del h"},
		{"HSETEX h EXAT 1 FIELDS 1 a 1", "HDEL h a", "hset h, hdel h, del h"},
	} {
		r.line(step.request)
		if got, events := r.propagated(), strings.Join(r.events, ", "); got != step.replicated || events != step.events {
			t.Errorf("%+v: replicated as %q, with the events %q", step, got, events)
		}
	}
}

// A replica has to hide the expired fields that a master deletes.
func TestReadsSkipExpiredFields(t *testing.T) {
	inHashEncodings(t, func(r *rig) {
		r.line("RPUSH l h")
		r.line("HPEXPIRE h 5 FIELDS 2 a b")
		r.line("HPEXPIRE h 9 FIELDS 1 c")
		for i := range 50 {
			r.line("HSETEX h PX 5 FIELDS 1 " + itoa(i) + " v")
		}
		r.Store.SetExpiry(store.ExpiryHide)
		r.letPass(6)
		r.script(`
			HGET h a => nil
			HMGET h a c => [nil 3]
			HEXISTS h a => :0
			HSTRLEN h a => :0
			HPTTL h FIELDS 2 a c => [:-2 :3]
			HGETALL h => [c 3]
			HKEYS h => [c]
			HVALS h => [3]
			HSCAN h 0 COUNT 1000 => [0 [c 3]]
			HRANDFIELD h => c
			HRANDFIELD h 2 => [c]
			HRANDFIELD h -2 WITHVALUES => [c 3 c 3]
			SORT l BY nosort GET *->a GET *->c => [nil 3]
		`)
		r.letPass(6)
		r.script("HGETALL h => []\nHRANDFIELD h => nil\nHRANDFIELD h -2 => []\nHLEN h => :53")
		r.Store.SetExpiry(store.ExpiryDelete)
		r.script("HGET h a => nil\nHDEL h b => :1\nHLEN h => :51\nHRANDFIELD h => nil\nEXISTS h => :0")
	})
}

func TestOnlyNewExpiriesNeedTheFeatureLevel(t *testing.T) {
	r := newRig(t)
	r.Options.FieldExpiry = func(bool) error { return errors.New("ERR old node") }
	r.script(`
		HSETEX h KEEPTTL FIELDS 2 a 1 b 2 => :1
		HEXPIRE h 1 FIELDS 1 a => -ERR old node
		HGETEX h EX 1 FIELDS 1 a => -ERR old node
		HSETEX h EX 1 FIELDS 1 a 9 => -ERR old node
		HSETEX new EX 1 FIELDS 1 a 9 => -ERR old node
		EXISTS new => :0
		HEXPIRE missing 1 FIELDS 1 a => [:-2]
		HEXPIRE h 1 FIELDS 1 x => [:-2]
		HEXPIRE h 1 XX FIELDS 1 a => [:0]
		HEXPIRE h 1 FIELDS 2 x a => -ERR old node
		HGETEX h EX 1 FIELDS 1 x => [nil]
		HSETEX h FNX EX 1 FIELDS 1 a 9 => :0
		HPERSIST h FIELDS 1 a => [:-1]
		HEXPIRE h 0 FIELDS 1 b => [:2]
		HGETDEL h FIELDS 1 a => [1]
	`)
}

func TestMasterMaySendAnyFieldExpiry(t *testing.T) {
	inHashEncodings(t, func(r *rig) {
		r.Replaying = true
		r.Store.SetExpiry(store.ExpiryIgnore)
		r.script(`
			HPEXPIREAT h 9223372036854775807 FIELDS 1 a => [:1]
			HSETEX h PXAT 5000 FIELDS 1 b 7 => :1
			HINCRBY h b 1 => :8
			HEXPIRETIME h FIELDS 2 a b => [:9223372036854776 :5]
		`)
	})
}

func TestHgetdelKeepsWhatItCannotReturn(t *testing.T) {
	r := newRig(t)
	r.do("HSET", "h", "a", "1", "b", strings.Repeat("x", unasked))
	r.Memory = &Memory{Ask: func(int64) string { return "OOM command not allowed when used memory > 'maxmemory'." }}
	if r.do(words("HGETDEL h FIELDS 2 a b")...); !r.CutShort() {
		t.Error("the reply was not refused")
	}
	r.script("HLEN h => :2")
}

func TestScanNamesOnly(t *testing.T) {
	newRig(t).script(`
		HSET h a 1 b 2 => :2
		ZADD z 1 a 2 b => :2
		HSCAN h 0 NOVALUES => [0 [a b]]
		HSCAN h 0 NOVALUES MATCH b => [0 [b]]
		ZSCAN z 0 COUNT 5 NOSCORES => [0 [a b]]
		HSCAN h 0 NOSCORES => -ERR syntax error
		ZSCAN z 0 NOVALUES => -ERR NOVALUES option can only be used in HSCAN
		SCAN 0 NOVALUES => -ERR NOVALUES option can only be used in HSCAN
	`)
}
