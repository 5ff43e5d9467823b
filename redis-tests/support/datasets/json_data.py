"""JSON documents and Bloom filters for tests that move or store them, and Redis's encodings of a
document: the DUMP payload, the RDB file and CBOR."""

import json
import struct

from support.datasets.all_types import FAR_MS

MODULE_ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
RDB_VERSION = 10
MODULE_VALUE, STRING_ITEM = b"\x07", b"\x05"
CRC64_POLYNOMIAL = 0x95AC9329AC4BC9B5  # Jones, reflected


def create_values(client, prefix=""):
    """Small and large documents, and filters with one layer and with several."""
    documents = {
        "small": {"name": "é\n", "n": 2**64 - 1, "ratio": 3.0, "list": [1, None], "on": True},
        "scalar": 1.5e300,
        "large": {"n": 1, "list": list(range(5000)), "on": False, "name": "long " * 4000,
                  "members": {f"m{n}": {"half": n / 2} for n in range(1000)}},
    }
    for name, document in documents.items():
        client.call("JSON.SET", prefix + name, "$", json.dumps(document))
    client.call("PEXPIREAT", prefix + "small", FAR_MS)
    client.call("BF.RESERVE", prefix + "fixed", 0.001, 20_000, "NONSCALING")
    client.call("BF.MADD", prefix + "scaling", *range(150))


def change_values(client, prefix=""):
    """Every kind of change, to the values of create_values()."""
    for name in ("small", "large"):
        for command, *words in (
                ("SET", "$.added", '{"a":[0.5]}'), ("SET", "$.n", 7), ("NUMINCRBY", "$.n", 0.5),
                ("TOGGLE", "$.on"), ("STRAPPEND", "$.name", '"!"'), ("ARRAPPEND", "$.list", 8, 9),
                ("ARRINSERT", "$.list", 1, '"inserted"'), ("ARRPOP", "$.list", 0),
                ("ARRTRIM", "$.list", 0, -2), ("MERGE", "$.added", '{"a":null,"b":[1]}'),
                ("CLEAR", "$.added.b"), ("DEL", "$.members[?(@.half > 490)]")):
            client.call(f"JSON.{command}", prefix + name, *words)
    for name in ("fixed", "scaling"):
        client.call("BF.MADD", prefix + name, *range(100, 400))


def rdb_length(number):
    return b"\x81" + struct.pack(">Q", number) if number >> 32 else \
        b"\x80" + struct.pack(">I", number)


def rdb_string(data):
    return rdb_length(len(data)) + data


def module_value(name, version, items):
    """A value of a module type, without the RDB type that precedes it."""
    module_id = 0
    for character in name:
        module_id = module_id << 6 | MODULE_ALPHABET.index(character)
    return rdb_length(module_id << 10 | version) + items + b"\x00"


def json_value(data, version):
    return module_value("ReJSON-RL", version, STRING_ITEM + rdb_string(data))


def with_checksum(data):
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (CRC64_POLYNOMIAL if crc & 1 else 0)
    return data + struct.pack("<Q", crc)


def dump_payload(value):
    return with_checksum(MODULE_VALUE + value + struct.pack("<H", RDB_VERSION))


def rdb_file(values):
    """`values` maps keys of database 0 to module values."""
    entries = (MODULE_VALUE + rdb_string(key) + value for key, value in values.items())
    return with_checksum(b"REDIS%04d\xfe\x00%s\xff" % (RDB_VERSION, b"".join(entries)))


def cbor_head(major, number):
    if number < 24:
        return bytes([major << 5 | number])
    width = next(width for width in range(4) if number < 1 << (8 << width))
    return bytes([major << 5 | 24 + width]) + number.to_bytes(1 << width, "big")


def cbor(value):
    """RFC 8949. Bytes are taken as CBOR already."""
    if isinstance(value, bytes):
        return value
    if value is None or isinstance(value, bool):
        return {False: b"\xf4", True: b"\xf5", None: b"\xf6"}[value]
    if isinstance(value, int):
        return cbor_head(0, value) if value >= 0 else cbor_head(1, -1 - value)
    if isinstance(value, float):
        return b"\xfb" + struct.pack(">d", value)
    if isinstance(value, str):
        return cbor_head(3, len(value.encode())) + value.encode()
    if isinstance(value, list):
        return cbor_head(4, len(value)) + b"".join(map(cbor, value))
    return cbor_head(5, len(value)) + b"".join(cbor(k) + cbor(v) for k, v in value.items())


def typed_array(tag, code, *numbers):
    """RFC 8746. `code` is the element's format in `struct`."""
    data = struct.pack(f"<{len(numbers)}{code}", *numbers)
    return cbor_head(6, tag) + cbor_head(2, len(data)) + data
