"""The vector parts of `scripts/bench search`, on the pictures of Fashion-MNIST."""

import array
import gzip
import os
import subprocess
import tempfile

from load import SERVER_CORE, cpu_ns, heading, row
from search_load import create, query_cost, ratio_row, send, serving, used_memory, wait_built
from support.harness import start_quoris  # load.py has set the path

DIMENSIONS, NEIGHBORS, RECALL = 784, 10, 0.99
WIDTHS = (10, 15, 20, 25, 30, 35, 40, 50, 60, 80, 120, 200)


def pictures(part, count):
    with gzip.open(f"/usr/share/datasets/fashion-mnist/{part}-images-idx3-ubyte.gz") as file:
        file.read(16)
        found = [file.read(DIMENSIONS) for _ in range(count)]
    assert found[-1], f"the set has fewer than {count} pictures"
    return found


def blob(picture, shift=0):
    return array.array("f", [pixel + shift for pixel in picture]).tobytes()


def schema(algorithm):
    return f"v VECTOR {algorithm} 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC L2"


def writes(stored, shift=0):
    return (("HSET", number, "v", blob(picture, shift)) for number, picture in enumerate(stored))


def run_hnswlib(stored, asked, widths):
    """Returns the microseconds and each query's ids, for "scan", "insert" and each width."""
    with tempfile.TemporaryDirectory() as folder:
        program = os.path.join(folder, "peer")
        source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "hnswlib_peer.cc")
        subprocess.run(["c++", "-O3", "-march=native", source, "-o", program], check=True)
        output = subprocess.check_output(
            [program, *map(str, (len(stored), len(asked), *widths))],
            input=b"".join(stored + asked),
            preexec_fn=lambda: os.sched_setaffinity(0, {SERVER_CORE}))
    return {name: (float(cost), [set(map(int, ids[at:at + NEIGHBORS]))
                                 for at in range(0, len(ids), NEIGHBORS)])
            for name, cost, *ids in map(str.split, output.decode().splitlines())}


def nearest(server, client, asked, width=None, shift=0):
    query = f"*=>[KNN {NEIGHBORS} @v $q{f' EF_RUNTIME {width}' if width else ''}]"
    cost, answers = query_cost(server, client, [
        ("FT.SEARCH", "index", query, "NOCONTENT", "PARAMS", 2, "q", blob(picture, shift),
         "DIALECT", 2) for picture in asked])
    return cost, [set(map(int, answer[1:])) for answer in answers]


def recall(found, truth):
    return sum(len(some & right) for some, right in zip(found, truth)) / NEIGHBORS / len(truth)


def narrowest(search, truth):
    """Returns the first width that reaches RECALL, with its cost and recall."""
    for width in WIDTHS:
        cost, found = search(width)
        if recall(found, truth) >= RECALL:
            return width, cost, recall(found, truth)
    raise AssertionError(f"no width reaches a recall of {RECALL}")


def build(server, client, stored, algorithm):
    """Indexes existing hashes. Returns the microseconds and the bytes for each."""
    send(client, writes(stored))
    memory, cpu = used_memory(client), cpu_ns(server.pid)
    create(client, schema(algorithm))
    wait_built(client)
    return ((cpu_ns(server.pid) - cpu) / 1000 / len(stored),
            (used_memory(client) - memory) / len(stored))


def measure(parts, options):
    """The parts "vectors", "restart" and "replaced" share one graph, which takes long to build."""
    stored, asked = pictures("train", options.vectors), pictures("t10k", options.queries)
    peer = run_hnswlib(stored, asked, WIDTHS if "vectors" in parts else ())
    scan_cost, truth = peer["scan"]
    heading(f"{len(stored):,} vectors", "Quoris", "reference", "ratio", "goal")
    if "vectors" in parts:
        with serving(start_quoris()) as (server, client):
            _, size = build(server, client, stored, "FLAT")
            cost, found = nearest(server, client, asked)
        assert recall(found, truth) > 0.999, "the exact answers differ by more than ties"
        ratio_row("FLAT: µs per query; hnswlib", cost, scan_cost, 1.5)
        ratio_row("FLAT: bytes; the vector", size, 4 * DIMENSIONS, 1.1)
    with serving(start_quoris()) as (server, client):
        insert_cost, size = build(server, client, stored, "HNSW")
        width, cost, first = narrowest(lambda each: nearest(server, client, asked, each), truth)
        if "vectors" in parts:
            peer_width, peer_cost, _ = narrowest(lambda each: peer[str(each)], truth)
            ratio_row("HNSW: µs per insert; hnswlib", insert_cost, peer["insert"][0], 1.5)
            ratio_row(f"HNSW: µs per query at recall {RECALL}, EF {width}; hnswlib, {peer_width}",
                      cost, peer_cost, 1.5)
            ratio_row("HNSW: bytes; the vector", size, 4 * DIMENSIONS, 1.2)
        if "restart" in parts:
            send(client, [("SAVE",)])
        if "replaced" in parts:
            # Adding a constant keeps all distances, so the true neighbors are still known.
            send(client, writes(stored[::-1], 0.5))
            wait_built(client)
            _, found = nearest(server, client, asked, width, 0.5)
            after = recall([{len(stored) - 1 - key for key in some} for some in found], truth)
            row("recall after replacing every vector; before", f"{after:.4f}", f"{first:.4f}", "",
                0.98)
        if "restart" in parts:
            server.kill()
            server.start()
            with server.client() as again:
                wait_built(again)
                ratio_row("restart: ms of CPU; the first build", cpu_ns(server.pid) / 1e6,
                          insert_cost * len(stored) / 1000, 0.33)
                after = recall(nearest(server, again, asked, width)[1], truth)
            row("recall after the restart; before", f"{after:.4f}", f"{first:.4f}", "", "")
