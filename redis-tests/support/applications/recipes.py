"""The client recipes in docs/clients.md, as printed."""

import pathlib
import re

from support.harness import ROOT

# The language of each recipe's block, and a text that only this block has.
BLOCKS = {"redis-py": ("python", "import"), "ioredis": ("js", '"ioredis"'),
          "node-redis": ("js", "createSentinel"), "redis-rb": ("ruby", "require"),
          "go-redis": ("go", "NewFailoverClient")}


def printed(library):
    page = pathlib.Path(ROOT, "docs/clients.md").read_text(encoding="utf-8")
    language, mark = BLOCKS[library]
    block, = (each for each in re.findall(f"```{language}\n(.*?)```", page, re.DOTALL)
              if mark in each)
    return block


def with_addresses(library, addresses):
    """Changes only the three sentinels' hosts and ports."""
    def replace(match):
        host, port = addresses[int(match[1]) - 1].split(":")
        return f"{host}{match[2]}{port}"
    source, count = re.subn(r"10\.0\.0\.([123])(\D+)26379", replace, printed(library))
    assert count == 3, source
    return source


def go_source():
    """A file for go/queue.go. Its sentinels come from the command line, so it is built once."""
    body = re.sub(r'"10\.0\.0\.([123]):26379"', r"addresses[\1-1]", printed("go-redis"))
    return f"""package main
import ("context"; "net"; "slices"; "time"; "github.com/redis/go-redis/v9")
func recipe(addresses []string) *redis.Client {{
{body}return client
}}
"""
