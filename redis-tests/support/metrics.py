"""Parses the Prometheus text format, and finds promtool."""

import os
import re
import shutil

from support.harness import PEERS

SAMPLE = re.compile(r'^([a-z_:][a-z0-9_:]*)(?:\{((?:[a-z_]+="(?:[^"\\\n]|\\[\\"n])*",?)+)\})? '
                    r'([-+.e0-9]+|[-+]?inf|nan)$')


def promtool():
    """Its path, or None."""
    unpacked = os.path.join(PEERS, "promtool")
    return unpacked if os.access(unpacked, os.X_OK) else shutil.which("promtool")


def read_metrics(text):
    """{name: {labels: value}}, and fails where a line is none of the format's."""
    metrics, kinds = {}, {}
    for line in text.decode("utf-8").removesuffix("\n").split("\n"):
        if line.startswith("# TYPE "):
            _, _, name, kind = line.split(" ")
            assert name not in kinds, line
            kinds[name] = kind
        elif not line.startswith("# HELP "):
            found = SAMPLE.match(line)
            assert found, line
            name, labels, value = found.groups()
            family = re.sub("_(bucket|sum|count)$", "", name)
            assert name in kinds or kinds.get(family) == "histogram", line
            samples = metrics.setdefault(name, {})
            assert labels not in samples, line
            samples[labels] = float(value)
    return metrics
