"""The rooms of the code and what each may use: the one list, checked against CMakeLists.txt.

A room is a folder with a target of its own. Its files include their own room and the rooms in
their row, nothing else; src/main.cc, src/program and the tests may include every room.
"""

import functools
import os
import re

# The modules of src/server. Each may use those before it, so only the assembly sees node.h.
SERVER = [
    "settings", "stats", "runtime", "storage", "connection", "exec", "routing", "interop", "admin",
    "node",
]


def server_room(name, others):
    """The row of a module of the server that uses these rooms outside it."""
    return f"src/server/{name}", [*others.split(), *SERVER[:SERVER.index(name)]]


# room: (folder, rooms it may use). A room that is not built yet may stand here already.
ROOMS = {
    "base": ("src/base", []),
    "resp": ("resp", ["base"]),
    "store": ("src/store", ["base"]),
    "persistence": ("persistence", ["base", "store"]),
    "rdb": ("src/rdb", ["base", "store"]),
    "command": ("src/command", ["base", "resp", "store", "rdb"]),
    "types": ("src/types", ["base", "resp", "store", "rdb", "command"]),
    "search": ("src/search", ["base", "resp", "store", "rdb", "command", "types"]),
    "script": ("src/script", ["base", "resp"]),
    "membership": ("cluster/membership", ["base"]),
    "topology": ("cluster/topology", ["base"]),
    "cluster": ("cluster", ["base", "resp", "store", "persistence"]),
    "contract": ("cluster/member/contract", ["base", "store"]),
    "data": ("cluster/data", ["base", "store", "persistence", "topology", "contract"]),
    "raft": ("cluster/raft", ["base", "persistence"]),
    "fault": ("cluster/fault", ["base"]),
    "bus": ("cluster/bus", ["base", "resp", "fault"]),
    "control": (
        "cluster/control",
        ["base", "resp", "persistence", "fault", "bus", "raft", "membership", "topology",
         "contract"],
    ),
    "member": (
        "cluster/member",
        [
            "base", "store", "persistence", "fault", "bus", "raft", "membership", "topology",
            "control", "contract", "data",
        ],
    ),
    "access": ("src/access", ["base", "command"]),
    "settings": server_room("settings", "base store command access topology"),
    "stats": server_room("stats", "base resp store"),
    "runtime": server_room("runtime", "base resp persistence command topology contract member"),
    "storage": server_room(
        "storage", "base store persistence command search topology contract member"),
    "connection": server_room("connection", "base resp store persistence command contract member"),
    "exec": server_room(
        "exec", "base resp store persistence rdb command script access search contract member"
    ),
    "routing": server_room(
        "routing", "base resp store persistence command access search topology contract member"
    ),
    "interop": server_room(
        "interop",
        "base resp store persistence rdb command script types search topology contract member",
    ),
    "admin": server_room(
        "admin", "base resp store persistence command script access search topology contract member"
    ),
    "node": server_room("node", "base member"),
    "http": ("src/http", ["base", "resp", "types"]),
    "sim_env": ("src/sim/env", ["base"]),
    "sim": (
        "src/sim",
        [
            "base", "resp", "store", "persistence", "command", "fault", "bus", "raft", "membership",
            "topology", "contract", "control", "data", "member", "sim_env", "rdb", "search",
            *SERVER,
        ],
    ),
    "tools": (
        "src/tools",
        [
            "base", "resp", "store", "rdb", "command", "persistence", "raft", "topology", "control",
            "data", "types", "search",
        ],
    ),
    "net": ("src/net", ["base"]),
    "tls": ("src/tls", ["base"]),
}

# room: another one of which it sees nothing, not even by way of headers that it may include.
HIDDEN = dict.fromkeys(SERVER, "data")

# The edge: the only code that may touch the outside world.
EDGE = ("src/net/", "src/program/", "src/main.cc")

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
LIBRARY = re.compile(r"quoris_library\(\s*(\w+)\s+DIR\s+(\S+)\s+(?:COLD\s+)?DEPS\s*([^)]*?)\)")


def room_of(path):
    """The room a path lies in, the deepest one that fits; None outside every room."""
    fitting = [room for room, (folder, _) in ROOMS.items() if path.startswith(folder + "/")]
    return max(fitting, key=lambda room: len(ROOMS[room][0]), default=None)


def on_the_edge(path):
    return path.startswith(EDGE)


def places_of(included, root):
    """Where a file lies that is included by this name: in the root or in src."""
    return [place for place in (included, f"src/{included}")
            if os.path.isfile(os.path.join(root, place))]


@functools.lru_cache(maxsize=None)
def way_to(room, header, root):
    """The headers by which this one brings in one of the room; None if it does not."""
    if room_of(header) == room:
        return [header]
    with open(os.path.join(root, header), encoding="utf-8") as file:
        names = [match.group(2) for match in map(INCLUDE.match, file) if match]
    ways = (way_to(room, place, root) for name in names for place in places_of(name, root)[:1])
    way = next(filter(None, ways), None)
    return way and [header, *way]


def check_includes(path, lines, root):
    """Includes by full path, of a file that exists, in a room that this one may use."""
    room = room_of(path)
    if room is None and path.startswith("src/server/"):
        yield 1, "a file of the server belongs into one of its modules"
    hidden = HIDDEN.get(room)
    for number, line in enumerate(lines, 1):
        match = INCLUDE.match(line)
        if not match or match.group(1) != '"':
            continue
        included = match.group(2)
        if "/" not in included or included.startswith((".", "src/")):
            yield number, f'include "{included}" by its path from the root or from src'
            continue
        places = places_of(included, root)
        if not places:
            yield number, f'include "{included}" names no file of the repository'
            continue
        other = room_of(places[0])
        if room and other and other != room and other not in ROOMS[room][1]:
            allowed = ", ".join(ROOMS[room][1]) or "nothing"
            yield number, f"{room} may not include {other} (it may use {allowed})"
        elif hidden and other != room and way_to(hidden, places[0], root):
            way = " includes ".join(way_to(hidden, places[0], root))
            yield number, f"{room} may see nothing of {hidden}, but {way}"


def check_cmake(text):
    """Each quoris_library() has its row here: same folder, same rooms as far as they are built."""
    built = {match.group(1): match for match in LIBRARY.finditer(text)}
    for room, match in built.items():
        number = text.count("\n", 0, match.start()) + 1
        if room not in ROOMS:
            yield number, f"room {room} has no row in tests/tidy/rooms.py"
            continue
        folder, allowed = ROOMS[room]
        if match.group(2) != folder:
            yield number, f"room {room} lies in {match.group(2)}, tests/tidy/rooms.py says {folder}"
        expected = sorted(name for name in allowed if name in built)
        if sorted(match.group(3).split()) != expected:
            yield number, f"DEPS of {room} should be {' '.join(expected) or 'empty'}"
