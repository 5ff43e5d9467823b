"""The workload whose profile guides `scripts/build --pgo`; not a test.

It sends the commands of `scripts/bench speed` to a single node, and SET, GET and MSET to a node
with a log and to a cluster. The servers write their profile when they exit.
"""

from load import benchmark_command, run_benchmark
from support.cluster import SHARDED, Cluster  # load.py has set the path
from support.harness import start_quoris
from targets import KEYS, TARGETS

CLIENTS = 50
VALUE = "xxx"
REQUESTS = {1: 10_000, 16: 200_000}  # by pipeline depth


def send(server, arguments, pipeline, requests):
    command = benchmark_command(server.port, CLIENTS, KEYS, len(VALUE), pipeline, requests,
                                *arguments)
    run_benchmark(command, requests, [])


def send_strings(server):
    for name in ("set", "get", "mset"):
        for pipeline, requests in REQUESTS.items():
            send(server, ["-t", name], pipeline, requests // 10)


def stop(server):
    status = server.stop()
    if status != 0:
        raise SystemExit(f"the server exited with status {status}: it has written no profile")


def main():
    alone = start_quoris()
    for target in TARGETS:
        for pipeline, requests in REQUESTS.items():
            if target.fill:
                with alone.client() as client:
                    target.fill(client, requests, VALUE)
            send(alone, target.arguments, pipeline, requests)
    stop(alone)

    logged = start_quoris("--appendonly", "yes")
    send_strings(logged)
    stop(logged)

    for shape in ((), SHARDED):
        cluster = Cluster(*shape)
        cluster.start(3)
        for node in cluster.primary_first()[:2]:
            send_strings(node)
        for node in cluster.nodes:
            node.terminate()
        cluster.remove()


if __name__ == "__main__":
    main()
