"""The client recipes in docs/clients.md, as printed."""

import pathlib
import re

from support.harness import ROOT

# The language of each recipe's block, and a text that only this block has.
BLOCKS = {"redis-py": ("python", "import"), "ioredis": ("js", '"ioredis"'),
          "node-redis": ("js", "createSentinel"), "redis-rb": ("ruby", "require"),
          "go-redis": ("go", "NewFailoverClient")}
TLS_CHOICE = r"= \S+ +(?:#|//) or (.*)"


def printed(library):
    page = pathlib.Path(ROOT, "docs/clients.md").read_text(encoding="utf-8")
    language, mark = BLOCKS[library]
    block, = (each for each in re.findall(f"```{language}\n(.*?)```", page, re.DOTALL)
              if mark in each)
    return block


def with_addresses(library, addresses, ca_file=None):
    """Changes only the three sentinels' hosts and ports. With a CA, it takes the TLS variant."""
    def replace(match):
        host, port = addresses[int(match[1]) - 1].split(":")
        return f"{host}{match[2]}{port}"
    source, count = re.subn(r"10\.0\.0\.([123])(\D+)26379", replace, printed(library))
    assert count == 3, source
    if not ca_file:
        return source
    source, count = re.subn(TLS_CHOICE, r"= \1", source)
    assert count == 1, source
    return source.replace("ca.crt", ca_file)


def go_source():
    """A file for go/queue.go. It is built once, so its sentinels come from the command line, and
    SSL_CERT_FILE, from which Go takes its CAs, selects the TLS variant."""
    source = re.sub(r'"10\.0\.0\.([123]):26379"', r"os.Args[2+\1]", printed("go-redis"))
    source, count = re.subn(r"(\S+) " + TLS_CHOICE,
                            r'if os.Getenv("SSL_CERT_FILE") != "" { \1 = \2 }', source)
    assert count == 1, source
    return f"""package main
import ("context"; "crypto/tls"; "errors"; "net"; "os"; "slices"; "time")
import "github.com/redis/go-redis/v9"
{source}"""
