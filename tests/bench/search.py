"""Search beside RediSearch 1.2 and hnswlib. Run by `scripts/bench search`; not a test.

  filters    tags and numbers beside RediSearch: the server's CPU time, and memory
  text       the same for text
  vectors    FLAT and HNSW beside hnswlib, which runs as a library, without a network
  replaced   recall after every vector was replaced
  restart    a restart beside the first build of a graph
  replicas   queries on three nodes beside one, by the busiest node's CPU time
  trips      round trips between nodes for a long query
  groups     memory and CPU time of a GROUPBY
  latency    another client's GET during builds and long queries
  loads      the same at a primary, while embeddings are loaded by each path
  unchanged  writes that change no indexed value of a long document
  tenants    a restart with 600 indexes beside one with a single index
  unindexed  instructions of SET and HSET without an index, beside the previous release
"""

import argparse
import contextlib
import os
import re
import sys
import tempfile
import time

import search_vectors
from background import repeating
from costs import build_previous_release
from load import cpu_ns, heading, key_name, pipelined, row
from search_groups import groups, trips
from search_load import (PATIENCE_S, Products, Texts, create, query_cost, ratio_row, send,
                         send_encoded, serving, used_memory, wait_built)
from search_upkeep import EMBEDDING_SCHEMA, embeddings, in_transactions, tenants, unchanged
from support.cluster import Cluster  # load.py has set the path
from support.harness import QUORIS, ROOT, Server, start_oracle, start_quoris
from support.resp import encode

REDISEARCH = os.path.join(ROOT, "build/peers/root/usr/lib/redis/modules/redisearch.so")
VECTOR_PARTS = {"vectors", "replaced", "restart"}
PARTS = {"filters", "text", "replicas", "latency", "loads", "unchanged", "tenants",
         "trips", "groups", "unindexed"} | VECTOR_PARTS
INDEX_BYTES = "bytes of index per document"


def start_redisearch():
    """SAFEMODE keeps the module's work on the main thread. It must not cut answers short."""
    if not os.path.exists(REDISEARCH):
        sys.exit("RediSearch is missing: run scripts/peers redisearch")
    return start_oracle("--loadmodule", REDISEARCH, "SAFEMODE", "TIMEOUT", str(PATIENCE_S * 1000))


def index_costs(start, corpus, hashes, writes, count, queries):
    """Returns the figures by name, and the number of hits of each kind of query."""
    with serving(start()) as (server, client):
        send_encoded(server, hashes)
        unindexed = used_memory(client)
    with serving(start()) as (server, client):
        create(client, corpus.SCHEMA)
        before = cpu_ns(server.pid)
        send_encoded(server, writes)
        wait_built(client)
        figures = {"µs per write": (cpu_ns(server.pid) - before) / 1000 / count,
                   INDEX_BYTES: (used_memory(client) - unindexed) / count}
        hits = {}
        for name, commands in corpus.queries(count, queries).items():
            figures[f"µs for {name}"], answers = query_cost(server, client, commands)
            hits[name] = sum(answer[0] for answer in answers)
    return figures, hits


def beside_redisearch(corpus, options):
    for count in options.documents:
        hashes, adds = bytearray(), bytearray()
        for key, fields in corpus.documents(count):
            hashes += encode(("HSET", key, *fields))
            adds += encode(("FT.ADD", "index", key, 1, "FIELDS", *fields))
        size = count, options.queries
        ours, hits = index_costs(start_quoris, corpus, hashes, hashes, *size)
        theirs, their_hits = index_costs(start_redisearch, corpus, hashes, adds, *size)
        heading(f"{corpus.NAME}, {count:,} documents", "Quoris", "RediSearch", "ratio", "goal")
        for name in ours:
            ratio_row(name, ours[name], theirs[name], 0.75 if name == INDEX_BYTES else 1)
        for name in hits:
            if hits[name] != their_hits[name]:
                row(f"hits differ for {name}", hits[name], their_hits[name], "", "")


def busiest_costs(nodes, corpus, count, queries):
    """Spreads each kind of query over the nodes; returns the busiest one's µs per query."""
    clients = [node.client() for node in nodes]
    create(clients[0], corpus.SCHEMA)
    send_encoded(nodes[0], b"".join(map(encode, corpus.writes(count))))
    for client in clients:
        wait_built(client)
    figures = {}
    for name, commands in corpus.queries(count, queries).items():
        before = [cpu_ns(node.pid) for node in nodes]
        for client in clients:  # in turn, so that the nodes don't compete for cores and caches
            send(client, commands)
        busiest = max(cpu_ns(node.pid) - cpu for node, cpu in zip(nodes, before))
        figures[name] = busiest / 1000 / len(commands) / len(nodes)
    for client in clients:
        client.close()
    return figures


def replicas(options):
    load = Texts(), options.documents[0], 10 * options.queries
    with serving(start_quoris()) as (server, _):
        alone = busiest_costs([server], *load)
    cluster = Cluster("--partitions", "1", "--appendfsync", "everysec")
    try:
        cluster.start(3)
        cluster.wait_settled()
        three = busiest_costs(cluster.nodes, *load)
    finally:
        cluster.remove()
    heading("µs of the busiest node per query", "one node", "three", "ratio", "goal")
    for name in alone:
        ratio_row(name, alone[name], three[name], 2.5)


def latency_row(name, server, client, commands):
    """Times GETs until the commands are answered and the index is built."""
    with timed_gets(name, server):
        for words in commands:
            send(client, [words])
        wait_built(client)


@contextlib.contextmanager
def timed_gets(name, server):
    waits = []
    with server.client() as other:
        def get():
            began = time.monotonic()
            other.call("GET", "key")
            waits.append(1000 * (time.monotonic() - began))

        with repeating(get, 0.001):
            yield
        get()
    waits.sort()
    row(name, len(waits), *(f"{waits[(len(waits) - 1) * rank // 100]:.1f}"
                            for rank in (50, 99, 100)))


def latency(options):
    heading("GET during (goal: p99 under 10 ms)", "requests", "p50 ms", "p99", "longest")
    define = "FT.CREATE index SCHEMA "
    with serving(start_quoris()) as both:
        send(both[1], Texts().writes(options.documents[0]))
        latency_row("a build of text", *both, [(define + Texts.SCHEMA).split()])
        for name, text in (
                ("wide prefixes", "FT.SEARCH index ba*|ce*|di*|fo*|gu*|ha*|le*|mi*"),
                ("grouping all documents", "FT.AGGREGATE index * LOAD 1 @body GROUPBY 1 @body "
                                           "REDUCE COUNT 0 AS n SORTBY 2 @n DESC")):
            latency_row(name, *both, [text.split()] * 10)
    with serving(start_quoris()) as both:
        stored = search_vectors.pictures("train", options.vectors)
        send(both[1], search_vectors.writes(stored))
        latency_row("a build of a graph", *both, [(define + search_vectors.schema("HNSW")).split()])
        scan = ("FT.SEARCH", "index", f"*=>[KNN {len(stored)} @v $q]", "NOCONTENT",
                "PARAMS", 2, "q", search_vectors.blob(stored[0]), "DIALECT", 2)
        latency_row("ranking all vectors", *both, [scan] * 10)


def loads(options):
    heading("GET during a load (goal: p99 under 10 ms)", "requests", "p50 ms", "p99", "longest")
    writes = embeddings(options.embeddings)
    cluster = Cluster("--partitions", "1", "--appendfsync", "everysec")
    try:
        cluster.start(3)
        cluster.wait_settled()
        primary, replica, _ = cluster.primary_first()
        with serving(start_quoris()) as (alone, _):
            for path, entry, timed in (("one node", alone, alone), ("primary", primary, primary),
                                       ("replica", replica, primary)):
                for form, commands in (("pipeline", writes), ("MULTI", in_transactions(writes))):
                    with timed.client() as client:
                        create(client, EMBEDDING_SCHEMA)
                        with timed_gets(f"{form} to {path}", timed):
                            send_encoded(entry, b"".join(commands))
                        client.call("FLUSHALL")
    finally:
        cluster.remove()


class CountedServer(Server):
    """Runs under Valgrind, since virtual machines often hide the processor's own counters."""

    def __init__(self, binary, report):
        self.report = report
        super().__init__(binary)

    def _command(self):
        return ["valgrind", "--tool=cachegrind", "--cache-sim=no",
                f"--cachegrind-out-file={self.report}", *super()._command()]


def instructions(binary, command, arguments, count):
    with tempfile.NamedTemporaryFile("r") as report:
        server = CountedServer(binary, report.name)
        try:
            with server.client() as client:
                pipelined(client, ((command, key_name(number % 1000), *arguments, b"%032d" % number)
                                   for number in range(count)))
        finally:
            server.stop()
        return int(re.search(r"^summary: (\d+)", report.read(), re.MULTILINE)[1])


def unindexed(options):
    """A short run is subtracted, which leaves out the start and the stop."""
    binaries = QUORIS, options.previous or build_previous_release()
    heading("instructions without an index", "Quoris", "previous", "ratio", "goal")
    for request in (("SET", ()), ("HSET", ("field",))):
        ours, previous = ((instructions(binary, *request, 1000 + options.requests)
                           - instructions(binary, *request, 1000)) / options.requests
                          for binary in binaries)
        row(request[0], f"{ours:,.0f}", f"{previous:,.0f}", f"{ours / previous:.3f}", 1.01)


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench search", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    parser.add_argument("--documents", type=int, nargs="+", default=[100_000, 1_000_000],
                        help="the sizes of filters, text and groups; other parts take the first")
    parser.add_argument("--vectors", type=int, default=60_000)
    parser.add_argument("--embeddings", type=int, default=12_000, help="for loads")
    parser.add_argument("--queries", type=int, default=300, help="of each kind")
    parser.add_argument("--requests", type=int, default=100_000, help="for unindexed")
    parser.add_argument("--previous", metavar="PROGRAM", type=os.path.abspath,
                        help="the Quoris binary that unindexed compares with")
    options = parser.parse_args()
    parts = set(options.parts) or PARTS
    if parts - PARTS:
        parser.error(f"unknown parts: {', '.join(sorted(parts - PARTS))}")
    for name, corpus in (("filters", Products), ("text", Texts)):
        if name in parts:
            beside_redisearch(corpus(), options)
    if parts & VECTOR_PARTS:
        search_vectors.measure(parts, options)
    for part in (replicas, trips, groups, latency, loads, unchanged, tenants, unindexed):
        if part.__name__ in parts:
            part(options)


if __name__ == "__main__":
    main()
