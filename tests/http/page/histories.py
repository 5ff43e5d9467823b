"""What STATUS would answer in clusters that are well, broken or odd, for the dashboard's mock.

HISTORIES has a function per case: seconds since its start to what STATUS says then.
"""

import math
from collections.abc import Callable
from typing import Any

Status = dict[str, Any]
EPOCH_MS = 1_790_000_000_000
MB = 1 << 20


def placed(numbers: list[int], partitions: int = 512, copies: int = 3) -> list[list[int]]:
    """Copies of each partition: each node is first equally often, and every pair occurs."""
    count, places = len(numbers), []
    for index in range(partitions):
        first, turn = index % count, index // count
        others = [numbers[(first + 1 + (turn + step) % (count - 1)) % count]
                  for step in range(min(copies, count) - 1)]
        places.append([numbers[first], *others])
    return places


def node(number: int, **more: Any) -> Status:
    """One that is well, but for `more`."""
    return {"id": f"node{number}", "number": number, "address": f"10.0.0.{number}:7001",
            "role": "follower", "state": "alive", "is_self": number == 1, "rack": "", "weight": 1,
            "version": "0.1.0", "primaries": 0, "replicas": 0, "arriving": 0, "keys": 1_204_000,
            "memory": 812 * MB, "maxmemory": 2048 * MB, "ops_per_s": 0, "clock_offset_us": 10,
            "if_it_fails": None, **more}


def levels(second: float, pace: float) -> Status:
    done = int(1_000_000 + second * pace)
    return {"one": {"reads": done // 5, "writes": 0},
            "quorum": {"reads": done, "writes": done // 4}, "strong": {"reads": 0, "writes": 0},
            "all": {"reads": 0, "writes": 12},
            "any": {"reads": 0, "writes": 0}}


def figures(second: float, nodes: list[Status]) -> Status:
    pace = nodes[0]["ops_per_s"] or 0
    others = [each for each in nodes if not each["is_self"]]
    return {"ops_per_s": pace, "clients": 48, "memory": 812 * MB, "maxmemory": 2048 * MB,
            "evicted_keys": 0, "levels": levels(second, pace), "refused": 0, "uncertain": 0,
            "latency_us": {"p50": 61, "p99": 340, "p999": 1900},
            "lag": [{"node": each["id"], "changes": 0, "bytes": 0, "ms": 0} for each in others],
            "hints_pending": 0, "conflicts": 0, "repairs": 0, "keys_repaired": 0,
            "disk": {"available": 9000 * MB, "snapshots": 1200 * MB, "log": 336 * MB,
                     "retained": 0, "backlog": 512 * MB},
            "log": {"appendonly": True, "fsync": "everysec", "last_write_ok": True,
                    "last_snapshot_ok": True, "fsyncs": int(second * 1000),
                    "fsync_total_us": int(second * 1000) * 850}}


def cluster(second: float, nodes: list[Status], partitions: int = 512, leader: int = 2,
            failures: int = 1, places: list[list[int]] | None = None) -> Status:
    """All nodes well; callers break what they want. Partitions lie on those that are up."""
    up = [each["number"] for each in nodes if each["state"] != "down"]
    places = places or placed(up, partitions)
    for each in nodes:
        if each["number"] == leader:
            each["role"] = "leader"
        each["primaries"] = sum(place[0] == each["number"] for place in places)
        each["replicas"] = sum(each["number"] in place for place in places)
        if each["state"] != "down":
            wave = math.sin(second / 9 + each["number"]) + math.sin(second * 1.7 + each["number"])
            each["ops_per_s"] = int(8200 + 900 * wave)
    leaders = [each["id"] for each in nodes if each["number"] == leader]
    return {
        "version": "0.1.0", "node": nodes[0]["id"], "time_ms": EPOCH_MS + int(second * 1000),
        "uptime_s": 273_600 + int(second), "history_revision": int(second / 5),
        "cluster": {"name": "", "leader": leaders[0] if leaders else None, "in_touch": True,
                    "map_version": 12, "replication_factor": 3, "partitions": len(places),
                    "failures_tolerated": failures, "settled": True,
                    "rebalancing": {"under_way": 0, "waiting": 0, "paused": False,
                                    "seconds_left": None},
                    "faults": [], "may_fault": False},
        "health": "healthy", "conditions": [],
        "nodes": nodes, "partitions": places, "stats": figures(second, nodes),
        "slow": [
            {"time_s": 1_789_999_940, "us": 48_200, "command": "KEYS user:*",
             "client": "10.0.0.9:50112"},
            {"time_s": 1_789_990_000, "us": 12_000, "command": "SORT list:big ALPHA LIMIT 0 10",
             "client": "10.0.0.9:50112"}],
        "hot": [{"key": "user:1", "per_s": 820.5}, {"key": "session:ab12", "per_s": 96.25},
                {"key": "rate:10.0.0.9", "per_s": 41}],
    }


def judged(status: Status, severity: str, *texts: str) -> Status:
    """Adds conditions to the server's verdict."""
    status["conditions"] += [{"name": "made-up", "severity": severity, "text": text,
                              "remedy": "Run `NODES`."} for text in texts]
    if severity != "notice":
        status["health"] = "degraded"
    return status


def recorded(status: Status) -> Status:
    """STATUS HISTORY: a full hour, in which the last node failed half an hour ago."""
    now_ms, name = status["time_ms"], status["nodes"][-1]["id"]
    waves = [1 + math.sin(step / 40) / 5 + math.sin(step * 1.7) / 30 for step in range(720)]
    failure = [float(358 <= step < 361) for step in range(720)]
    samples = {"time_ms": [now_ms - 5000 * (719 - step) for step in range(720)],
               "ops_per_s": [8200 * wave for wave in waves],
               "client_ops_per_s": [6100 * wave for wave in waves],
               "fsync_us": [850] * 720,
               "errors_per_s": [40 * failed for failed in failure],
               "p50_us": [61] * 720, "p99_us": [340 + 2000 * failed for failed in failure],
               "memory": [(740 + step / 10) * MB for step in range(720)],
               "lag_ms": [2 + 500 * failed for failed in failure]}
    events = [{"time_ms": now_ms - 1_800_000, "kind": "node_down", "severity": "error",
               "node": name, "text": f"{name} is down."},
              {"time_ms": now_ms - 1_700_000, "kind": "node_up", "severity": "info",
               "node": name, "text": f"{name} is up."}]
    return {"node": status["node"], "time_ms": now_ms, "interval_s": 5, "samples": samples,
            "events": events}


def alone(second: float) -> Status:
    status = cluster(second, [node(1, id="quoris", address="127.0.0.1:6379")], leader=1,
                     places=[[1]])
    status["nodes"][0].update(primaries=None, replicas=None)
    return {**status, "cluster": None, "partitions": None}


def healthy(second: float) -> Status:
    return cluster(second, [node(1), node(2), node(3)])


def unsplit(second: float) -> Status:
    """One partition, seen by its primary, with a slow replica, a spare and two followers."""
    nodes = [node(1), node(2), node(3), node(4, keys=0, memory=9 * MB)]
    status = cluster(second, nodes, places=[[1, 2, 3]])
    status["stats"]["lag"][1].update(changes=412, bytes=61_000, ms=1400)
    status["followers"] = [{"address": address, "state": "online", "silent_s": 0, "lag_bytes": lag}
                           for address, lag in (("10.1.0.1:6379", 0), ("10.0.0.9:0", 2048))]
    status["followers"][0]["name"] = "west"
    status["followers"][1]["remote_lag_s"] = 40
    return judged(status, "notice", "the replicas on node3 are 1400 ms behind")


def two(second: float) -> Status:
    nodes = [node(1, if_it_fails="the cluster stops"), node(2, if_it_fails="the cluster stops")]
    return cluster(second, nodes, failures=0)


def dead(second: float) -> Status:
    """node2 dies after four seconds, and its partitions go over to others two seconds later."""
    if second < 4:
        return healthy(second)
    gone = {"keys": None, "memory": None, "ops_per_s": None, "clock_offset_us": None}
    places = placed([1, 2, 3])
    state = "suspect" if second < 6 else "down"
    if state == "down":
        places = [place if place[0] != 2 else [place[1], 2, place[2]] for place in places]
    stops = "the cluster stops"
    nodes = [node(1, if_it_fails=stops), node(2, state=state, **gone), node(3, if_it_fails=stops)]
    status = cluster(second, nodes, places=places, leader=3)
    nodes[1]["ops_per_s"] = None
    status["cluster"]["settled"] = False
    behind = int((second - 4) * 900)
    status["stats"]["lag"][0] = {"node": "node2", "changes": behind, "bytes": behind * 64,
                                 "ms": int((second - 4) * 1000)}
    judged(status, "warning", f"node2 is {state.upper()}", "not settled")
    cause, consequence = status["conditions"]
    cause.update(effect="All keys are available at QUORUM.", next="The cluster waits for node2.")
    consequence.update(caused_by="made-up")
    return status


def two_dead(second: float) -> Status:
    """Nobody hears a majority any more."""
    places = [[1, 2, 3] if index % 3 == 0 else [2, 1, 3] for index in range(512)]
    nodes = [node(1), node(2, state="down", keys=None, memory=None),
             node(3, state="down", keys=None, memory=None)]
    status = cluster(second, nodes, places=places, leader=0)
    status["cluster"].update(in_touch=False, settled=False)
    return judged(status, "critical", "this node cannot reach a majority of the cluster")


def split(second: float) -> Status:
    """Seen by the node that is cut off, which has taken a few writes at ANY."""
    status = cluster(second, [node(1), node(2, state="suspect"), node(3, state="suspect")],
                     leader=0)
    status["cluster"].update(in_touch=False, settled=False, may_fault=True,
                             faults=["PARTITION WITH node2 node3"])
    status["stats"].update(hints_pending=37, refused=5120, uncertain=3)
    return judged(status, "critical", "this node cannot reach a majority of the cluster")


def moving(second: float) -> Status:
    left = max(400 - int(second * 9), 3)
    nodes = [node(1), node(2), node(3), node(4, arriving=left, keys=310_000, memory=200 * MB)]
    status = cluster(second, nodes)
    status["cluster"].update(settled=False, rebalancing={
        "under_way": min(left, 64), "waiting": max(left - 64, 0), "paused": False,
        "seconds_left": left // 9})
    return judged(status, "warning", "not settled")


def paused(second: float) -> Status:
    status = moving(second)
    status["nodes"][2]["state"] = "leaving"
    status["cluster"]["rebalancing"].update(paused=True, under_way=0, waiting=260,
                                            seconds_left=None)
    return status


def twelve(second: float) -> Status:
    nodes = [node(number, rack=f"hall-{number % 3}") for number in range(1, 13)]
    nodes[4]["state"] = "stale"
    nodes[6]["memory"] = 1950 * MB
    nodes[7]["degraded"] = "slow"
    nodes[8]["version"] = "0.2.0"
    nodes[9]["clock_offset_us"] = 180_000
    status = cluster(second, nodes, partitions=1024, failures=1)
    status["cluster"].update(name="production-eu", racks=3, survives_rack_loss=False, hosts=12,
                             survives_host_loss=True)
    judged(status, "warning", "node5 is STALE", "node8 is DEGRADED (slow)")
    return judged(status, "notice", "the loss of one rack can make keys unavailable")


def names(second: float) -> Status:
    """Text that would do harm if it were taken for markup, and text that is too long."""
    evil = "<img src=x onerror=\"document.title='harmed'\">"
    nodes = [node(1, id=evil, address="<b>10.0.0.1</b>:7001"),
             node(2, id="a" * 180, address="db-2.storage.a-rather-long-domain.example.org:7001"),
             node(3, id="'\"&amp;</td><script>document.title='harmed'</script>", state="down")]
    status = cluster(second, nodes)
    status["cluster"]["name"] = "</title><script>document.title='harmed'</script>"
    status["slow"] = [{"time_s": 1_789_999_000, "us": 31_000, "client": evil,
                       "command": f"SET {evil} \n\u202etxt.exe " + "x" * 300}]
    status["hot"] = [{"key": evil, "per_s": 12}, {"key": "line\nfeed\u0000\u202eabc", "per_s": 3},
                     {"key": "k" * 128 + "... (272 more bytes)", "per_s": 0.38}]
    return judged(status, "warning", f"{nodes[2]['id']} is DOWN", "a" * 180 + " is STALE")


def nulls(second: float) -> Status:
    """Everything unknown that may be."""
    blank = {name: None for name in ("rack", "weight", "version", "primaries", "replicas",
                                     "arriving", "keys", "memory", "maxmemory", "ops_per_s",
                                     "clock_offset_us")}
    status = cluster(second, [node(1), node(2), node(3)])
    for each in status["nodes"]:
        each.update(blank)
    status["cluster"].update(name=None, leader=None, failures_tolerated=None, settled=None,
                             rebalancing=None, faults=None, may_fault=None, replication_factor=None)
    for name in status["stats"]:
        status["stats"][name] = None
    status.update(health=None, conditions=None)
    return {**status, "partitions": None, "slow": None, "hot": None, "uptime_s": None}


def fault(second: float) -> Status:
    status = healthy(second)
    status["cluster"].update(may_fault=True, faults=["DELAY 200 50 WITH node3", "DROP 20 TO node2"])
    status["stats"]["lag"][1].update(changes=412, bytes=61_000, ms=1400)
    return judged(status, "notice", "the replicas on node3 are 1400 ms behind")


def test_cluster(second: float) -> Status:
    status = healthy(second)
    status["cluster"]["may_fault"] = True
    return status


def full(second: float) -> Status:
    """A disk that takes no writes, and a node without memory."""
    status = healthy(second)
    status["nodes"][2]["memory"] = 2040 * MB
    status["stats"]["log"]["last_write_ok"] = False
    status["stats"].update(refused=910, conflicts=2, repairs=1, keys_repaired=4)
    return judged(status, "critical", "the node can't write its log")


def standby(second: float) -> Status:
    """It lags behind its source, and has followers of its own."""
    source = {"address": "10.1.0.1:6379", "state": "connected", "problem": "",
              "needs_operator": False, "lag_ms": 42_000}
    followers = [{"address": "10.0.0.9:0", "state": "online", "silent_s": 30, "lag_bytes": 3 * MB,
                  "remote_lag_s": 150},
                 {"address": "10.0.0.8:6379", "state": "send_bulk", "silent_s": 0,
                  "lag_bytes": None}]
    status = cluster(second, [node(1), node(2), node(3)], places=[[1, 2, 3]])
    status.update(source=source, followers=followers)
    judged(status, "warning", "the standby is 42 s behind")
    return judged(status, "notice", "the follower 10.0.0.9 has been silent for 30 s")


def outside(second: float) -> Status:
    """It waits to be let in."""
    status = cluster(second, [node(1, state="joining")], leader=0, places=[[1]])
    status["cluster"].update(in_touch=False, settled=False, partitions=None)
    judged(status, "warning", "this node has not joined a cluster yet")
    return {**status, "partitions": None}


def simulation(second: float) -> Status:
    """`quoris sim --serve`, with a node that was killed by hand."""
    machines = [{"number": number, "name": f"node{number}", "state": "runs", "kept_down": False,
                 "cut": False} for number in (1, 2, 3)]
    machines[1].update(state="down", kept_down=True)
    command = ("quoris sim --seed 7 --nodes 3 --clients 2 --time 60s --faults none "
               "--by-hand kill:2@9.000000 --workload shared --appendfsync everysec --shared "
               "--serve 8080")
    told = {"run": 1, "seed": "7", "command": command, "time_us": 12_345_678 + int(second * 1e6),
            "quiet_us": 48_000_000, "end_us": 60_000_000, "mode": "runs", "speed": 1,
            "looked_at": None, "machines": machines,
            "by_hand": [{"time_us": 9_000_000, "act": "kill", "node": 2}],
            "story": ["  3.211 s  node 2 is the leader (term 1).",
                      "  9.000 s  node 2 is killed (kill -9). 5210 operations were answered so "
                      "far.",
                      "  9.000 s  The leader is gone. The other nodes notice that its heartbeats "
                      "have stopped.",
                      "  9.612 s  node 3 is the leader (term 2), 612 ms after the last one was "
                      "gone.",
                      " 11.020 s  The map, version 44: node2 is DOWN."],
            "result": None}
    return {"simulation": told, **dead(second + 7)}


HISTORIES: dict[str, Callable[[float], Status]] = {
    case.__name__: case
    for case in (alone, healthy, two, dead, two_dead, split, moving, paused, twelve, names, nulls,
                 fault, test_cluster, full, standby, outside, simulation, unsplit)
}
