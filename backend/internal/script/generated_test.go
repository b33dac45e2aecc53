//go:build amd64

// On other processors, redis-server itself has other results for NaN and for numbers out of range.

package script

import (
	"flag"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

var calls = flag.Int("calls", 200, "generated calls of each form that are compared with redis-server")

// exactForms are Lua expressions whose results and errors must equal those of Redis. A word after $ stands for a
// generated argument (see arguments.expand). Redis 7.0 formats other digits than its successors for a command, and
// for a reply of the type double, so those texts are compared only for integers; see TestNumbersAsArguments.
const exactForms = `
bit.tobit($any), bit.bnot($number), bit.bswap($number)
bit.band($number, $number), bit.bor($number, $number, $number), bit.bxor($number, $number)
bit.band($any, $any, $any)
bit.lshift($number, $index), bit.rshift($number, $index), bit.arshift($number, $index)
bit.rol($number, $index), bit.ror($number, $index)
bit.tohex($number), bit.tohex($number, $small)
bit.band(bit.bxor($integer, $byte) * 16777619, 0xffffffff)
$number + $number, $number - $number, $number * $number, $number / $number, -$number
$number % $number, $integer % $integer, $integer % $small
$any + $any
$numeral * 1
$number < $number, $number <= $number, $text < $text, $text <= $text
$number .. $text .. $number
2 ^ $exponent, (-2) ^ $exponent, 0.5 ^ $exponent, math.pow(4, $exponent / 2)
$small ^ $digit, ($byte ^ 2) ^ 0.5, $special ^ $special, $special ^ $small
math.floor($number), math.ceil($number), math.abs($number), math.sqrt($number), math.deg($number), math.rad($number)
math.floor($any)
math.fmod($number, $number), math.fmod($integer, $small), math.modf($number)
math.frexp($number)
math.ldexp($number, $exponent), math.ldexp($number, $index)
math.min($number, $number, $number), math.max($number, $number, $number)
math.log10($powerOfTen), math.floor(math.log10($powerOfTen - 1)), math.log(2 ^ $exponent) / math.log(2)
math.exp($special), math.log($special), math.log10($special), math.atan2($special, $special)
math.randomseed($number), math.random(), math.random($index)
math.randomseed($small), math.random($index, $index)
tostring($number), tonumber($any)
tonumber($numeral)
tonumber($numeral, $base)
tonumber($digits, $base)
tonumber($digits, $index)
select($index, 1, 2, 3)
unpack($list, $small, $small)
unpack($list, 2^32 + $small, 2^33 + $small)
string.format($integerFormat, $number)
string.format($floatFormat, $number)
string.format($textFormat, $text)
string.format($textFormat, $number)
string.format('%d %x %c %5.2f', $any, $number, $index, $number)
string.rep($text, $small), string.rep('ab', 2^32 + $small), string.rep('', $small)
string.sub($text, $index, $index), string.sub($number, $index)
string.byte($text, $index, $index)
string.byte($text, $index)
string.char($byte, $index)
string.len($any), string.upper($text), string.lower($text), string.reverse($text)
string.find($text, $pattern, $index)
string.find($text, $text, $index, true)
string.match($text, $pattern, $index)
string.gsub($text, $pattern, $replacement)
string.gsub($text, $pattern, $any, $index)
all(string.gmatch($text, $pattern))
$table
passing($text, $text, $byte, $byte)
#$table, table.maxn($table), table.getn($list)
after($list, table.insert, $small, 'new')
after($list, table.insert, 2^32 + $small, 'new')
after($list, table.remove, $index)
after($list, table.sort)
table.concat($list, $text, $index, $index)
table.concat({$number, $number, $text}, $number)
struct.pack($integerLayout, $number)
struct.pack('>f<fd', $number, $number, $number)
struct.pack($layout, $any, $any, $any, $any)
struct.unpack($integerLayout, $bytes)
struct.unpack($layout, $bytes)
struct.unpack($layout, $bytes, $index)
struct.unpack('dc0', struct.pack('d', $index) .. $text)
struct.unpack('sc0', $small .. '\0' .. $text)
struct.size($layout)
cjson.encode($any)
cjson.encode($table)
cjson.encode({[$key] = 1})
cjson.encode({[$integer] = 1, [$integer] = 2, [$digit] = 3})
json('encode_sparse_array', true, 1 + $digit, $digit).encode($table)
json('encode_number_precision', $index).encode($number)
json('encode_invalid_numbers', true).encode({$number, $special})
cjson.new().encode_sparse_array(false, $index, $index)
cjson.new().encode_max_depth($index, $any)
cjson.decode($numeral)
cjson.decode($json)
json('decode_invalid_numbers', false).decode($json)
cjson.encode(cjson.decode($json))
cmsgpack.pack($any, $number)
cmsgpack.pack($table)
cmsgpack.unpack(cmsgpack.pack($table, $number))
cmsgpack.unpack($bytes)
cmsgpack.unpack('\207' .. $bytes)
cmsgpack.unpack_one(cmsgpack.pack($any, $any), $index)
cmsgpack.unpack_limit(cmsgpack.pack($any, $any, $any), $index, $index)
select('#', unpack({}, 1, 7995 + $digit))
select('#', string.byte(('a'):rep(7995 + $digit), 1, -1))
select('#', struct.unpack(('b'):rep(7995 + $digit), ('a'):rep(9000)))
select('#', cmsgpack.unpack(('a'):rep(7995 + $digit)))
select('#', cmsgpack.unpack_limit(('a'):rep(9000), 7995 + $digit, 0))
tonumber($byte .. ('0'):rep(900) .. 'e-' .. 900 + $small)
redis.sha1hex($any)
redis.setresp($index)
redis.set_repl($index)
tonumber(stored($number + 0)), stored($special + 0), stored($integer % 2^56)
`

// roundedForms are expressions whose last bits depend on Redis's C library. Their results may be as many doubles
// away from those of Redis as docs/compatibility.md says.
var roundedForms = map[string]uint64{
	"$number ^ $number, $real ^ $real, $real ^ $small, 10 ^ $exponent":           1,
	"math.exp($number), math.exp($real), math.exp($exponent + $real)":            1,
	"math.log($number), math.log($real)":                                         1,
	"math.log10($number), math.log10($real)":                                     2,
	"math.sin($angle), math.cos($angle), math.tan($angle)":                       1,
	"math.asin($number), math.asin($real), math.asin(1 - ($real / 8) ^ 8)":       1,
	"math.acos($number), math.acos($real), math.acos(1 - ($real / 8) ^ 8)":       1,
	"math.atan($number), math.atan2($number, $number), math.atan2($real, $real)": 1,
	"math.sinh($number), math.sinh($real), math.sinh($exponent + $real)":         4,
	"math.cosh($number), math.cosh($real), math.cosh($exponent + $real)":         4,
	"math.tanh($number), math.tanh($real)":                                       4,
}

// showResults is a script that returns the results of EXPRESSION, or its error, as a list of texts. They hold every
// bit of a number, and the keys of a table in the order of pairs, unless that depends on addresses.
const showResults = `
local function show(v)
  if v ~= v then return 'nan ' .. table.concat({struct.pack('>d', v):byte(1, 8)}, '.') end
  if type(v) == 'number' then return string.format('%.17g', v) end
  if type(v) == 'string' then return '"' .. v .. '"' end
  if type(v) ~= 'table' then return tostring(v) end
  local fields, byAddress = {}, false
  for key, value in pairs(v) do
    fields[#fields + 1] = show(key) .. '=' .. show(value)
    byAddress = byAddress or type(key) == 'table'
  end
  if byAddress then table.sort(fields) end
  return '{' .. table.concat(fields, ' ') .. '}'
end
local function all(iterator) local t = {} for a, b in iterator do t[#t + 1] = {a, b} end return t end
local function after(t, change, ...) return t, change(t, ...) end
local function passing(prefix, suffix, count, kept)
  local t = {}
  for i = 1, count do t[prefix .. i .. suffix], t[prefix .. i - kept .. suffix] = i, nil end
  return t
end
local function json(setting, ...) local own = cjson.new() own[setting](...) return own end
local function stored(v) redis.call('set', 'k', v) return redis.call('get', 'k') end
local function list(...)
  local texts = {}
  for i = 1, select('#', ...) do texts[i] = show((select(i, ...))) end
  return texts
end
return list(pcall(function() return EXPRESSION end))`

// TestGeneratedArguments calls the libraries and operators with generated arguments, here and in a redis-server.
func TestGeneratedArguments(t *testing.T) {
	t.Setenv("LC_ALL", "C") // Redis compares strings by its locale
	conn := testkit.DialRaw(t, redistest.Start(t).Addr)
	h := newStoreHost(t)
	compare := func(around, form string, agree func(got, want string) bool) {
		e := New("7.0.15")
		generate := arguments{rand.New(rand.NewPCG(*seed, formSeed(form)))}
		var expressions []string
		var requests [][]string
		for range testkit.Histories(*calls) {
			expression := generate.expand(form)
			expressions = append(expressions, expression)
			requests = append(requests, []string{"EVAL", strings.Replace(around, "EXPRESSION", expression, 1), "0"})
		}
		differences := 0
		for i, want := range conn.Pipeline(requests) {
			got := eval(e, h, 2, requests[i][1:]...)
			if agree(got, want) {
				continue
			}
			differences++
			if differences <= 3 {
				t.Errorf("-seed %d: %.600s\n got %.600q\nwant %.600q", *seed, expressions[i], got, want)
			}
		}
		if differences > 0 {
			t.Errorf("%d of %d calls differ: %s", differences, len(requests), form)
		}
		conn.Do("SCRIPT", "FLUSH")
	}
	equal := func(got, want string) bool { return got == want }
	for form := range strings.SplitSeq(strings.TrimSpace(exactForms), "\n") {
		compare(showResults, form, equal)
	}
	compare("return EXPRESSION", "{$number, $any, $list, {map = $table}, {set = $table}, {double = $integer % 2^56}}", equal)
	for form, distance := range roundedForms {
		compare(showResults, form, func(got, want string) bool { return areNear(got, want, distance) })
	}
}

// formSeed gives each form its own arguments, which do not change when other forms are added.
func formSeed(form string) uint64 {
	digits := shaOf([]byte(form))
	n, _ := strconv.ParseUint(string(digits[:16]), 16, 64)
	return n
}

// areNear reports whether two lists of showResults are equal, except for numbers that are at most the given number
// of doubles apart.
func areNear(got, want string, distance uint64) bool {
	ours, theirs := strings.Split(got, "\r\n"), strings.Split(want, "\r\n")
	if len(ours) != len(theirs) {
		return false
	}
	for i := 2; i < len(ours); i += 2 { // the other lines hold lengths
		if ours[i] == theirs[i] {
			continue
		}
		x, errX := strconv.ParseFloat(ours[i], 64)
		y, errY := strconv.ParseFloat(theirs[i], 64)
		a, b := math.Float64bits(x), math.Float64bits(y)
		if errX != nil || errY != nil || max(a, b)-min(a, b) > distance {
			return false
		}
	}
	return true
}
