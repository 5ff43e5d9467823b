"""The native libraries of scripts give the same bytes as Redis's, errors included; and the time of
a script is its own."""

import json
import random
import unittest

from support import harness
from support.compare import PairTest

# Shows all results of a call, or its error, without loss.
SHOW = """
local function show(value, depth)
  if type(value) == 'number' then return string.format('%.17g', value) end
  if type(value) == 'string' then return '<' .. value .. '>' end
  if type(value) ~= 'table' then return value == cjson.null and 'null' or tostring(value) end
  if depth > 20 then return '...' end
  local entries = {}
  for key, each in pairs(value) do
    entries[#entries + 1] = show(key, 0) .. '=' .. show(each, depth + 1)
  end
  return '{' .. table.concat(entries, ',') .. '}'
end
local function try(...) return show({pcall(...)}, 0) end
"""
DECODE = """
local json = cjson.new()
json.encode_invalid_numbers(true)
local lenient = try(json.decode, ARGV[1])
local again = try(function() return json.encode(json.decode(ARGV[1])) end)
json.decode_invalid_numbers(false)
json.decode_max_depth(2)
return {lenient, again, try(json.decode, ARGV[1]), try(cjson.encode, ARGV[1])}
"""
MATCH = """
local text, pattern, replacement, number = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[4])
local function all()
  local found = {}
  for a, b in text:gmatch(pattern) do found[#found + 1] = {a, b} end
  return found
end
return {try(string.find, text, pattern), try(string.find, text, pattern, number),
        try(string.find, text, pattern, number, true), try(string.match, text, pattern, number),
        try(all), try(string.gsub, text, pattern, replacement),
        try(string.gsub, text, pattern, {a = 1, b = false, ab = {}, 'one'}, number),
        try(string.gsub, text, pattern, function(a, b) return b end)}
"""
JSON_PIECES = [b"{", b"}", b"[", b"]", b":", b",", b'"', b"\\", b" ", b"\n", b"\0", b"\xff", b"-",
               b"+", b"0", b"7", b".", b"e", b"E9", b"0x1f", b"inf", b"Infinity", b"NaN", b"nul",
               b"null", b"true", b"false", b"\\u", b"\\u00e9", b"\\u0000", b"\\ud83d", b"\\uDE00",
               b"\\u+123", b"\\u20aC", b"\\/", b"\\x", b'"k"', b"1e999", b"[]", b"{}"]
PATTERN_PIECES = [*"aab.*+-?()[]^$% 1\0", "()", "(a*)", "(.-)", "%1", "%2", "%0", "%a", "%A", "%d",
                  "%s", "%w", "%p", "%x", "%u", "%l", "%c", "%z", "%Z", "%.", "%]", "[a-c]",
                  "[^a]", "[%d-]", "[]a]", "%b()", "%baa", "%b", "%f[%w]", "%f[%z]", "%f"]
CALLS = """
cjson.encode, {1, 2, nil, 4, {}, {a = {}}, cjson.null, true, false, '/\\127'}
cjson.encode, {[1] = 1, [10] = 2}
cjson.encode, {[1] = 1, [11] = 2}
cjson.encode, {[0] = 1, [-1] = 2, [1.5] = 3, x = 4}
cjson.encode, {[1700000000000] = 1}
cjson.encode, {[true] = 1}
cjson.encode, {[1/0] = 1}
cjson.encode, {0/0}
cjson.encode, {coroutine.create(function() end)}
cjson.encode, nil
cjson.encode
cjson.encode, 1, 2
cjson.decode, 12.5
cjson.decode, {}
cjson.decode, ('['):rep(1001)
cjson.decode, '"' .. ('long \\\\n'):rep(2e4) .. '"'
function() json.decode_max_depth(1e6) return json.decode(('['):rep(1e5)) end
function() json.encode_max_depth(1e6) local t = {} t[1] = t return json.encode(t) end
function() json.encode_max_depth(1) return json.encode({{}}) end
function() json.encode_sparse_array(true) return json.encode({[20] = 1}) end
function() json.encode_sparse_array(false, 0) return json.encode({[20] = 1}) end
function() json.encode_sparse_array('off', 1, 2) return json.encode({1, nil, 3}) end
function() json.encode_invalid_numbers('null') return json.encode({1/0, 0/0}) end
function() json.encode_invalid_numbers('on') return json.encode({-1/0, 0/0, -(0/0)}) end
function() json.encode_number_precision(3) return json.encode({1234.5, 0.00001234, 100}) end
function() return json.encode_sparse_array(nil, -1) end
json.encode_sparse_array
json.encode_sparse_array, 1, 2, 3, 4
json.encode_number_precision, 15
json.encode_max_depth, 'x'
json.decode_max_depth
json.encode_keep_buffer, 'off'
json.encode_keep_buffer, 'null'
json.encode_invalid_numbers, 'null'
json.decode_invalid_numbers
string.find, ('a'):rep(3e4) .. 'b', ('a'):rep(25e3) .. 'b', 1, true
string.find, ('a'):rep(32767) .. 'bc', 'bc'
string.find, ('a'):rep(25001), ('a'):rep(25e3) .. '$'
string.find, 'a', ('()'):rep(33)
string.find, 123, 2
string.gsub, 'a', 'a'
string.gsub, 'abc', '%w', string.upper
string.gmatch, 'a'
string.upper, '@AZ[`az{\\0\\233'
string.lower, '@AZ[`az{\\0\\201'
string.reverse, ('abc'):rep(100)
string.reverse
string.rep, 'abc', 1000
string.rep, 'abc', -1
string.rep, 'abc'
table.concat, {1, 'b', 2.5}, ', '
table.concat, {1, 2, 3}, 0, 2, 3
table.concat, {1, 2, 3}, '', 3, 2
table.concat, {1, {}, 3}
table.concat, {1}, '', 1, 2
table.concat, 1, {}
table.insert, {}
table.insert, {}, 1, 2, 3
table.insert, nil, 1
table.remove, {}
table.sort, {1, 'a'}
table.sort, {1, 2}, 3
table.sort, {1, 1, 1, 1, 1}, rawequal
table.sort
table.foreach, {5}, math.max
table.foreachi, {5}, math.max
function() local t = {3, 1, 2, 9, 0} table.sort(t) return t end
function() local t = {1, 2} for _, at in ipairs({1, 4, 9, 0, -2}) do table.insert(t, at, at) end \
return t end
function() local t = {1, 2, 3, 4} return table.remove(t, 2), table.remove(t), table.remove(t, 5), \
t end
coroutine.resume, 1
coroutine.wrap, 1
function() local f = coroutine.wrap(function(a) error(coroutine.yield(a + 1)) end) \
return f(1), f('x') end
xpcall, function() error('x') end, function(text) return text .. '!' end
xpcall, function() return 1, 2 end, type
function() local parts = {'return ', 4, '2'} \
return load(function() return table.remove(parts, 1) end)() end
loadstring, 'return +'
"""


def random_json(rng, depth=0):
    kind = rng.randrange(7 if depth < 3 else 5)
    if kind == 5:
        return [random_json(rng, depth + 1) for _ in range(rng.randrange(4))]
    if kind == 6:
        return {rng.choice("abcdé/"): random_json(rng, depth + 1) for _ in range(rng.randrange(4))}
    text = "".join(chr(rng.randrange(rng.choice([0x80, 0xD800, 0x110000]))) for _ in range(3))
    return [rng.choice([None, True, False]), rng.randrange(-10**16, 10**16) >> rng.randrange(54),
            rng.random() * 10.0 ** rng.randrange(-8, 20), rng.random() * 1e-310, text][kind]


def damaged(rng, text):
    at = rng.randrange(len(text) + 1)
    return text[:at] + rng.choice(JSON_PIECES) + text[at + rng.randrange(3):]


def joined(rng, pieces, count_max):
    return pieces[0][:0].join(rng.choices(pieces, k=rng.randrange(count_max + 1)))


class LikeRedis(PairTest):
    def check(self, body, argument_lists):
        with self.quoris.client() as ours, self.oracle.client() as theirs:
            sha1 = ours.call("SCRIPT", "LOAD", SHOW + body)
            theirs.call("SCRIPT", "LOAD", SHOW + body)
            for arguments in argument_lists:
                request = ("EVALSHA", sha1, 0, *arguments)
                self.assertEqual(ours.call(*request), theirs.call(*request), arguments)

    def test_cjson_on_valid_damaged_and_random_texts(self):
        rng = random.Random(1)
        texts = [json.dumps(random_json(rng)).encode() for _ in range(400)]
        texts += [damaged(rng, text) for text in texts]
        texts += [joined(rng, JSON_PIECES, 4) for _ in range(500)]
        texts += [b'"%s"' % joined(rng, JSON_PIECES, 3) for _ in range(300)]
        self.check(DECODE, [[text] for text in (*texts, bytes(range(256))[::-1])])

    def test_random_string_patterns(self):
        rng = random.Random(2)
        self.check(MATCH, [[joined(rng, "aaabb(). 1A]\0", 10), joined(rng, PATTERN_PIECES, 5),
                            joined(rng, ["x", "%0", "%1", "%2", "%%", "%"], 2), rng.randint(-4, 6)]
                           for _ in range(2000)])

    def test_options_limits_and_bad_arguments(self):
        for call in CALLS.strip().splitlines():
            with self.subTest(call):
                self.check(f"local json = cjson.new() return try({call})", [[]])


class ScriptTime(harness.ServerTest):
    def test_a_command_is_not_charged_with_the_time_of_its_script(self):
        client = self.connect()
        client.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        client.call("EVAL", "for i = 1, 2e7 do end return redis.call('SET', KEYS[1], 1)", 1, "k")
        took = {entry[3][0]: entry[2] for entry in client.call("SLOWLOG", "GET")}
        self.assertLess(took[b"SET"], took[b"EVAL"] / 2)


if __name__ == "__main__":
    unittest.main()
