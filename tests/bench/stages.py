"""The cost of a request by stage, from a perf profile of the servers' main threads.

A sample counts for the first stage that matches its function's name. An inlined function counts
for its caller, and the library's functions have stages of their own.
"""

import collections
import re
import subprocess
import tempfile

from load import row
from cost import print_head

KERNEL, OTHER = "kernel", "other"
STAGES = {
    "allocation, copies, strings": r"^(_*mem|\w*alloc|free|operator [nd]|std::__cxx11|0x)",
    "clock": r"clock_gettime|vdso|net::UvClock",
    "routing, reply slots": r"server::(Router|Driver|Request|RemoteRequestWriter|Backpressure|Repl|"
                            r"HintedHandoff|encode_command|order_of|work_of)|member::Requests|"
                            r"topology::",
    "coordinator": r"data::(Coordinator|Lanes|Forwarder|ConnectionOrder|Open|AnswerQ)",
    "result tables": r"data::ResultTable",
    "primary": r"data::(Admission|Request|ReplyGate|Progress|Leadership|Transfer|has_room)|"
               r"server::(Executor|RemoteRequestReader)",
    "replica, backlog": r"data::(Replica\b|ReplicaS|Partition|Backlog|ResyncSender|LogProgress)",
    "prefetching": r"Prefetch|prefetch",
    "messages": r"data::|member::|bus::|Field|_fields|varint",
    "log, mutation codec": r"persistence::|store::Outbox|Durability|XXH|crc",
    "command, store": r"store::|command::|Dispatcher|Command|hash_bytes",
    "sockets, RESP": r"net::|resp::|uv_|ByteChain|Session|Clients|epoll|^read|libc_write",
}


def stage_of(mode, function):
    if mode == "[k]":
        return KERNEL
    return next((stage for stage, names in STAGES.items() if re.search(names, function)), OTHER)


def profile(servers, run):
    """Returns each stage's share of the servers' CPU time during `run()`."""
    threads = ",".join(str(server.pid) for server in servers)
    with tempfile.TemporaryDirectory(prefix="quoris-stages-") as folder:
        data = f"{folder}/perf.data"
        # perf starts the shell once it is sampling, and stops when the shell's input is closed.
        with subprocess.Popen(["perf", "record", "-q", "-N", "-e", "cpu-clock", "-F", "5000", "-t",
                               threads, "-o", data, "--", "sh", "-c", "echo; cat"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
            assert perf.stdout.readline(), "perf can't sample the servers"
            run()
            perf.communicate()
        report = subprocess.run(["perf", "report", "-i", data, "--stdio", "-q", "-F", "sample,sym"],
                                capture_output=True, text=True, check=True).stdout
    samples = collections.Counter()
    for count, mode, function in re.findall(r"^ *(\d+) +(\[.\]) (.*)$", report, re.MULTILINE):
        samples[stage_of(mode, function)] += int(count)
    return {stage: count / samples.total() for stage, count in samples.items()}


def print_table(profiles):
    print_head("CPU microseconds of all main threads per request, by stage:", "stage", *profiles)
    for stage in (*STAGES, OTHER, KERNEL):
        row(stage, *(f"{costs.get(stage, 0):.2f}" for costs in profiles.values()))
    row("total", *(f"{sum(costs.values()):.2f}" for costs in profiles.values()))
