#!/usr/bin/python3
"""First inputs for the fuzzers that read what Redis writes: tests/fuzz/seeds.py FOLDER

A redis-server writes them here: values of all types in each of their forms, dumps, the stream that
its replicas get, and lines of users. Each lies in the folder of its fuzzer, and is small.
The HTTP fuzzer gets a few written requests.
"""

import hashlib
import os
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../redis-tests"))
from support.generators.bloom_model import Filter  # noqa: E402: the path is set above
from support.harness import start_oracle  # noqa: E402
from support.datasets.encodings import commands, removals, stream_commands  # noqa: E402
from support.transcript import split_line  # noqa: E402

SIZE_MAX = 2000
AT_ONCE = 10  # commands of a stream in one input
FOOTER = 10  # of DUMP: a version and a checksum
NO_CHECKSUM = bytes(8)
PARTS, STREAM = b"\x20", b"\x21"  # server_replica_fuzz.cc
RULES, LINES = b"\x00", b"\x01"  # access_rules_fuzz.cc
USERS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../redis-tests/cases/acl.txt")
OWN_RULES = ([b"rate=100", b"consistency=one"], [b"consistency=read:strong,write:all", b"rate=0"])
JSON = rb'{"a":[1,-2.5e3,true,false,null,{}],"b":"\n\u00e9\ud83d\ude00","c":[0x1f,nan]}'
# The first byte selects a script of script_libraries_fuzz.cc.
SCRIPT_INPUTS = (b"\0" + JSON, b"\1" + JSON, b"\3\x82\xa1a\x92\1\xc3\2\xc0",
                 b"\5f(a) = aa\n%f[%w](%a+)%b().-([^ ]?)%2()$", b"\7\2abcdef\nBc0>i2")
MORE = """SET soon x PX 100000
INCR n
EXPIRE n 1000
SPOP set:numbers:5
HINCRBYFLOAT hash:words:5 more 1.5
GEOADD places 13.4 52.5 Berlin 2.35 48.86 Paris
PFADD visitors ann bob carl
BITFIELD bits SET u8 0 200
RENAME n m
COPY m n
ZREMRANGEBYRANK zset:words:5 0 1
LTRIM list:words:5 1 2
EVAL return{redis.call('SET','a','1'),redis.call('INCR','a')} 0
FLUSHDB"""
HTTP_REQUESTS = (
    b"GET /keys/a?consistency=one&_=1 HTTP/1.1\r\nHost: a\r\nAccept: application/json;q=1\r\n\r\n",
    b"DELETE /keys/a%2F HTTP/1.0\r\nIf-Match: *\r\nAuthorization: Basic YTpi\r\n\r\n",
    b"PUT /keys/a?ttl=1 HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
    b'Content-Length: 19\r\n\r\n{"value":1,"ttl":2}',
    b"POST /commands HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
    b'8;a="b"\r\n["EVAL",\r\n5\r\n"",0]\r\n0\r\nTrailer: t\r\n\r\n')
# Lines are the arguments of FT.AGGREGATE, for search_results_fuzz.cc.
PIPELINE_INPUTS = (
    b"APPLY\nformat('%s-%%',substr(upper(@g),1,-1))\nAS\nx\nFILTER\n!exists(@n)||-@n^2%3<=1e3",
    b"APPLY\nsplit(@g)\nAS\nx\nGROUPBY\n2\n@x\n@n\nREDUCE\nTOLIST\n1\n@x\nREDUCE\nSTDDEV\n1\nn",
    b"LOAD\n*\nAPPLY\ntimefmt(month(@n))\nSORTBY\n3\n@g\nDESC\n@n\nLIMIT\n1\n2\nWITHCURSOR",
    b"GROUPBY\n0\nREDUCE\nFIRST_VALUE\n3\n@g\nBY\n@n\nAS\nf\nFILTER\ncontains(@f,'a')&&1",
)
# The first byte selects the dialect and options of search_query_fuzz.cc.
QUERY_INPUTS = (
    b'\0@t|u:red fox|"an owl" -(ju* ~*mp*) %%elan%%', b"\0@g:{new york|x\\-1} @n:[(1 +inf]",
    b"\x31w'a?*b' (one two)=>{$slop:1; $inorder:true; $weight:$k} ismissing(@g) @n!=-$k",
    b'\1(@at:[1 50 9 km] @g:{"a b"*|$e})=>[KNN $k @v $q EF_RUNTIME 9 AS d]',
    b"\1@v:[VECTOR_RANGE 0.5 $q]=>{$epsilon:1; $yield_distance_as:d} | 'one two'",
)
# The first byte selects a parser of types_json_fuzz.cc: text, CBOR, packed values, paths, records.
JSON_INPUTS = (
    b'\0{"a":[1,-2.5e3,true,null,{}],"b":"\\n\\u00e9","a":0.1}', b"\0[18446744073709551616,1e-7]",
    b"\1\xa2\x61a\x9f\x01\x39\x03\xe7\xf9\x3e\x00\xf6\xff\x61b\xd8\x55\x44\0\0\xc0\x3f",
    b"\1\x82\xda\0\1\0\0\x42\xc0\x3f\xd8\x4d\x44\0\1\xfe\xff",
    b"\2\xe8\x13\x41a\xe4\x0f\x01\xc8\x05\xd1\xe1\x01\xd8\xda\x43a\nb\xc1\x00\x01",
    b"\3$..a[?(@.a == null || (@ >= 2.5 && $.s =~ 't.*'))]", b"\3o['a',\"member number 7\"][-1]",
    b"\3$.*[1:200:7]", b"\3..[0,2].*",
    b"\4\1\2\2\7\0\0\3\xe4\1\5", b"\4\2\1\1\5\x7f\2\1\2\4\1\0\1\2\1x",
    b"\4\3\1\2\x70\x60\3\x41z\1\2\2\2\0\1\1\0")


class Seeds:
    def __init__(self, folder):
        self.folder = folder

    def add(self, fuzzer, content):
        if len(content) > SIZE_MAX:
            return
        folder = os.path.join(self.folder, fuzzer)
        os.makedirs(folder, exist_ok=True)
        with open(os.path.join(folder, hashlib.sha1(content).hexdigest()), "wb") as file:
            file.write(content)

    def add_dump(self, dump):
        self.add("tools_files_fuzz", dump)
        self.add("types_dump_fuzz", PARTS + dump)
        self.add("server_replica_fuzz",
                 PARTS + b"+FULLRESYNC %s 0\r\n$%d\r\n" % (b"1" * 40, len(dump)) + dump)

    def add_stream(self, stream):
        self.add("tools_files_fuzz", stream)
        self.add("server_replica_fuzz", STREAM + stream)


class Replica:
    """A socket that gets what a replica gets."""

    def __init__(self, server):
        self.socket = socket.create_connection(("127.0.0.1", server.port))
        self.socket.sendall(b"PSYNC ? -1\r\n")
        self.kept = b""
        self.read_until(b"\n$")
        self.read(int(self.read_until(b"\r\n")))

    def read_until(self, end):
        while end not in self.kept:
            self.kept += self.socket.recv(1 << 16)
        found, self.kept = self.kept.split(end, 1)
        return found

    def read(self, size):
        while len(self.kept) < size:
            self.kept += self.socket.recv(1 << 16)
        self.kept = self.kept[size:]


def write_values(client, seeds):
    for key in client.call("KEYS", "*"):
        value = client.call("DUMP", key)[:-FOOTER]
        seeds.add("command_restore_fuzz", value)
        name = b"%c" % len(key) + key
        seeds.add_dump(b"REDIS0010" + value[:1] + name + value[1:] + b"\xff" + NO_CHECKSUM)


def write_stream(server, client, requests, seeds):
    replica = Replica(server)
    for begin in range(0, len(requests), AT_ONCE):
        for words in requests[begin:begin + AT_ONCE]:
            client.ask(*words)
        client.call("SET", "end", begin)
        mark = b"$3\r\nend\r\n$%d\r\n%d\r\n" % (len(str(begin)), begin)
        seeds.add_stream(replica.read_until(mark) + mark)


def write_users(client, seeds):
    """Of the tests' own rules: what a client says, and what the server makes of it."""
    with open(USERS) as file:
        given = [split_line(line)[3:] for line in file if line.startswith("ACL SETUSER ")]
    for rules in given:
        seeds.add("access_rules_fuzz", RULES + b"\0".join(rules))
        client.ask("ACL", "SETUSER", "alice", *rules)
        seeds.add("access_rules_fuzz", LINES + b"\n".join(client.call("ACL", "LIST")))
    for rules in OWN_RULES:
        seeds.add("access_rules_fuzz", RULES + b"\0".join(rules))
        seeds.add("access_rules_fuzz", LINES + b"user alice on " + b" ".join(rules) + b" ~a +get")


def main(folder):
    seeds = Seeds(folder)
    for content in JSON_INPUTS:
        seeds.add("types_json_fuzz", content)
    for content in QUERY_INPUTS:
        seeds.add("search_query_fuzz", content)
    for content in PIPELINE_INPUTS:
        seeds.add("search_results_fuzz", content)
    for content in SCRIPT_INPUTS:
        seeds.add("script_libraries_fuzz", content)
    for request in HTTP_REQUESTS:
        seeds.add("http_requests_fuzz", b"\x07" + request)  # the first byte chooses the cuts
    bloom = Filter(capacity=1)
    bloom.add(b"a")
    bloom.add(b"b")
    seeds.add("types_bloom_fuzz", bloom.header())
    seeds.add("types_bloom_fuzz", bloom.rdb_value()[9:])  # without the module's id
    seeds.add("command_restore_fuzz", b"\x07" + bloom.rdb_value())
    requests = [*commands(), *(words for _, *words in stream_commands()), *removals()]
    small = [words for words in requests if sum(len(str(word)) for word in words) < SIZE_MAX // 4]
    small += [line.split(" ") for line in MORE.splitlines()]
    server = start_oracle("--rdbchecksum", "no", "--repl-diskless-sync", "no",
                          "--hash-max-listpack-entries", "8", "--zset-max-listpack-entries", "8",
                          "--set-max-intset-entries", "8", "--stream-node-max-entries", "20")
    with server.client() as client:
        for words in requests:
            client.ask(*words)
        write_values(client, seeds)
        client.call("FLUSHALL")
        write_stream(server, client, small, seeds)
        write_users(client, seeds)
    server.stop()


if __name__ == "__main__":
    main(sys.argv[1])
