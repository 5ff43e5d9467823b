"""The parts of `scripts/bench search` that measure what keeping indexes current costs."""

import random
import struct

from load import cpu_ns, heading
from search_load import PATIENCE_S, Texts, ratio_row, send, send_encoded, serving
from support.harness import start_quoris, wait_until  # load.py has set the path
from support.resp import encode

DIMENSIONS = 768
EMBEDDING_SCHEMA = f"v VECTOR HNSW 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC COSINE"


def wait_indexed(client, documents):
    wait_until(lambda: b"search_documents:%d\r" % documents in client.call("INFO", "search"),
               "all is indexed", PATIENCE_S, 0.1)


def embeddings(count):
    """Returns encoded writes of vectors around 100 topics."""
    rng = random.Random(4)
    topics = [[rng.random() - 1 for _ in range(DIMENSIONS)] for _ in range(100)]
    vectors = ([x + rng.random() for x in rng.choice(topics)] for _ in range(count))
    return [encode(("HSET", f"doc:{number}", "v", struct.pack(f"<{DIMENSIONS}f", *vector)))
            for number, vector in enumerate(vectors)]


def in_transactions(writes, size=250):
    return [b"".join((encode(("MULTI",)), *writes[at:at + size], encode(("EXEC",))))
            for at in range(0, len(writes), size)]


def unchanged(_options):
    heading("ns per write, 2,000 words", "indexed", "unindexed", "ratio", "goal")
    texts, rng, keys, requests = Texts(), random.Random(5), 500, 5000
    with serving(start_quoris()) as (server, client):
        def cost(prefix, command, *arguments):
            before = cpu_ns(server.pid)
            for number in range(requests):
                client.call(command, f"{prefix}:{number % keys}", *arguments)
            return (cpu_ns(server.pid) - before) / requests

        client.call("FT.CREATE", "index", "PREFIX", 1, "doc:", "SCHEMA", "body", "TEXT")
        send(client, (("HSET", f"{prefix}:{number}", "body", " ".join(texts.draw(rng, 2000)))
                      for prefix in ("doc", "other") for number in range(keys)))
        wait_indexed(client, keys)
        for words in (("EXPIRE", 900), ("HINCRBY", "views", 1)):
            ratio_row(words[0], cost("doc", *words), cost("other", *words), 3)


def restart_ms(indexes, documents):
    with serving(start_quoris("--appendonly", "yes")) as (server, client):
        send(client, (("FT.CREATE", number, "PREFIX", 1, f"t{number}:", "SCHEMA", "kind", "TAG",
                       "n", "NUMERIC") for number in range(indexes)))
        send_encoded(server, b"".join(encode(("HSET", f"t{n % indexes}:{n}", "kind", "a", "n", n))
                                      for n in range(documents)))
        client.call("SAVE")
        server.kill()
        server.start()
        with server.client() as again:
            wait_indexed(again, documents)
        return cpu_ns(server.pid) / 1e6


def tenants(options):
    heading("CPU ms of a restart", "600 indexes", "one", "ratio", "goal")
    count = options.documents[0]
    ratio_row(f"{count:,} documents", restart_ms(600, count), restart_ms(1, count), 2)
