"""A Bloom filter as RedisBloom computes and dumps it, written independently of the server's."""

import math
import struct
from dataclasses import dataclass

from support.datasets.json_data import module_value, rdb_length, rdb_string

MASK = 2**64 - 1
MULTIPLIER = 0xC6A4A7935BD1E995
UNROUNDED, WIDE_HASH, NON_SCALING = 1, 4, 8


def murmur(data: bytes, seed: int) -> int:
    """MurmurHash64A."""
    state = seed ^ len(data) * MULTIPLIER & MASK
    whole = len(data) // 8 * 8
    for (word,) in struct.iter_unpack("<Q", data[:whole]):
        word = word * MULTIPLIER & MASK
        state = (state ^ (word ^ word >> 47) * MULTIPLIER & MASK) * MULTIPLIER & MASK
    if data[whole:]:
        state = (state ^ int.from_bytes(data[whole:], "little")) * MULTIPLIER & MASK
    state = (state ^ state >> 47) * MULTIPLIER & MASK
    return state ^ state >> 47


@dataclass
class Layer:
    capacity: int
    error: float
    bits_per_item: float
    hashes: int
    bits: int
    data: bytearray
    items: int = 0
    rounded_log2: int = 0

    @classmethod
    def sized(cls, capacity: int, error: float) -> "Layer":
        bits_per_item = -math.log(error) / 0.480453013918201
        bits = math.ceil(max(int(capacity * bits_per_item), 1) / 64) * 64
        hashes = math.ceil(0.693147180559945 * bits_per_item)
        return cls(capacity, error, bits_per_item, hashes, bits, bytearray(bits // 8))

    def positions(self, item: bytes) -> list[int]:
        first = murmur(item, MULTIPLIER)
        step = murmur(item, first)
        modulus = 1 << self.rounded_log2 if self.rounded_log2 else self.bits
        return [(first + index * step & MASK) % modulus for index in range(self.hashes)]

    def __contains__(self, item: bytes) -> bool:
        return all(self.data[at // 8] >> at % 8 & 1 for at in self.positions(item))


class Filter:
    def __init__(self, error: float = 0.01, capacity: int = 100, expansion: int = 2,
                 scales: bool = True) -> None:
        self.flags = UNROUNDED | WIDE_HASH | (0 if scales else NON_SCALING)
        self.expansion = expansion
        self.layers = [Layer.sized(capacity, error / 2 if scales else error)]

    def __contains__(self, item: bytes) -> bool:
        return any(item in layer for layer in self.layers)

    @property
    def items(self) -> int:
        return sum(layer.items for layer in self.layers)

    def add(self, item: bytes) -> bool:
        if item in self:
            return False
        last = self.layers[-1]
        if last.items >= last.capacity:
            assert not self.flags & NON_SCALING
            last = Layer.sized(last.capacity * self.expansion, last.error / 2)
            self.layers.append(last)
        for at in last.positions(item):
            last.data[at // 8] |= 1 << at % 8
        last.items += 1
        return True

    def header(self) -> bytes:
        return struct.pack("<QIII", self.items, len(self.layers), self.flags, self.expansion) + \
            b"".join(struct.pack("<QQQddIQB", len(one.data), one.bits, one.items, one.error,
                                 one.bits_per_item, one.hashes, one.capacity, one.rounded_log2)
                     for one in self.layers)

    def chunks(self) -> list[tuple[int, bytes]]:
        """The replies of BF.SCANDUMP, if no layer exceeds one chunk."""
        chunks = [(1, self.header())]
        for layer in self.layers:
            chunks.append((chunks[-1][0] + len(layer.data), bytes(layer.data)))
        return chunks

    def rdb_value(self, version: int = 4) -> bytes:
        fields: list[float | bytearray] = [self.items, len(self.layers), self.flags, self.expansion]
        for one in self.layers:
            fields += [one.capacity, one.error, one.hashes, one.bits_per_item, one.bits,
                       one.rounded_log2, one.data, one.items]
        return module_value("MBbloom--", version, b"".join(map(tagged_item, fields)))


def tagged_item(field: float | bytearray) -> bytes:
    if isinstance(field, bytearray):
        return b"\x05" + rdb_string(bytes(field))
    if isinstance(field, int):
        return b"\x02" + rdb_length(field)
    return b"\x04" + struct.pack("<d", field)
