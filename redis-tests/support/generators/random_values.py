"""Words of random sessions about bits, HyperLogLogs and places.

`ValueWords` is a part of random_commands.Words.
"""

from support.generators.random_collections import Command

BIT_OFFSETS = [b"0", b"1", b"7", b"8", b"15", b"63", b"100", b"-1", b"x", b"", b"4294967296",
               b"#1"]
FIELD_TYPES = [b"u1", b"i1", b"u8", b"i8", b"u7", b"i13", b"u63", b"i64", b"u32", b"i32", b"u64",
               b"i65", b"u0", b"x8", b"u"]
UNITS = [b"m", b"km", b"ft", b"mi", b"KM", b"parsec"]
MEMBERS = [b"a", b"b", b"c", b"1", b"2", b"Palermo", b""]

WEIGHTS = {"bit": 3, "count_bits": 3, "combine_bits": 2, "bitfield": 4, "estimate": 4,
           "add_place": 4, "place": 3, "search_places": 5}


class ValueWords:
    """Needs of the class: rng, pick, chance, key, keys, value, integer, some."""

    def bits_key(self):
        """Of strings that nothing else writes: one that is not changed becomes raw in Redis."""
        return self.pick([b"bits:1", b"bits:2", b"bits:3"])

    def offset(self):
        return b"%d" % self.rng.randint(0, 400) if self.chance(70) else self.pick(BIT_OFFSETS)

    def bit(self):
        if self.chance(40):
            return Command([b"GETBIT", self.pick([self.key(), self.bits_key()]), self.offset()])
        return Command([b"SETBIT", self.bits_key(), self.offset(),
                        self.pick([b"0", b"1", b"1", b"2"])])

    def count_bits(self):
        bounds = [self.integer(), self.integer(), self.pick([b"BIT", b"byte", b"x"])]
        bounds = bounds[:self.pick([0, 1, 2, 2, 3, 3])]
        if self.chance(50):
            return Command([b"BITCOUNT", self.key(), *bounds])
        return Command([b"BITPOS", self.key(), self.pick([b"0", b"1", b"2"]), *bounds])

    def combine_bits(self):
        return Command([b"BITOP", self.pick([b"AND", b"OR", b"XOR", b"NOT", b"x"]), *self.keys(4),
                        self.key()])

    def bitfield(self):
        words = []
        for _ in range(self.rng.randint(1, 4)):
            if self.chance(30):
                words += [b"OVERFLOW", self.pick([b"WRAP", b"SAT", b"FAIL", b"sat"])]
            action = self.pick([b"GET", b"SET", b"INCRBY"])
            words += [action, self.pick(FIELD_TYPES[:10] if self.chance(97) else FIELD_TYPES),
                      self.pick([b"#0", b"#2", self.offset()])]
            words += [] if action == b"GET" else [self.integer()]
        return Command([self.pick([b"BITFIELD"] * 5 + [b"BITFIELD_RO"]), self.bits_key(), *words])

    def estimate(self):
        """Of several keys at once: of a single one Redis keeps the estimate in the value."""
        name = self.pick([b"PFADD"] * 4 + [b"PFCOUNT", b"PFMERGE"])
        if name == b"PFADD":
            return Command([name, self.key(), *[self.value() for _ in range(self.rng.choice(
                [0, 1, 3, 40]))]])
        return Command([name, self.key(), *self.keys(3)])

    def degrees(self, most):
        if self.chance(95):
            return b"%.*f" % (self.rng.randint(0, 8), self.rng.uniform(-most, most))
        return self.pick([b"x", b"", b"181", b"nan", b"-86", b"1e1"])

    def where(self):
        """Mostly near one place, so that searches find something."""
        if self.chance(60):
            return [b"%.6f" % self.rng.uniform(13, 14), b"%.6f" % self.rng.uniform(37, 38)]
        return [self.degrees(180), self.degrees(85)]

    def add_place(self):
        options = self.some([b"NX"], [b"XX"], [b"CH"])
        places = [[*self.where(), self.pick(MEMBERS)] for _ in range(self.rng.randint(1, 4))]
        return Command([b"GEOADD", self.key(), *options, *[word for place in places
                                                           for word in place]])

    def place(self):
        members = [self.pick(MEMBERS) for _ in range(2)]
        if self.chance(40):
            unit = [self.pick(UNITS)] if self.chance(60) else []
            return Command([b"GEODIST", self.key(), *members, *unit])
        return Command([self.pick([b"GEOPOS", b"GEOHASH"]), self.key(), *members])

    def distance(self):
        if self.chance(95):
            return b"%.3f" % 10 ** self.rng.uniform(-1, 4.2)
        return self.pick([b"0", b"-1", b"x"])

    def search_places(self):
        """Sorted: which of two equally far members comes first is open, and that is rare."""
        order = [self.pick([b"ASC", b"DESC"])]
        options = self.some([b"WITHDIST"], [b"WITHCOORD"], [b"WITHHASH"],
                            [b"COUNT", self.pick([b"1", b"2", b"0", b"x"])])
        unit = self.pick(UNITS[:5])
        if self.chance(30):
            return Command([b"GEORADIUS", self.key(), *self.where(), self.distance(), unit, *order,
                            *options])
        source = [b"FROMLONLAT", *self.where()] if self.chance(70) else \
            [b"FROMMEMBER", self.pick(MEMBERS)]
        shape = [b"BYRADIUS", self.distance(), unit] if self.chance(50) else \
            [b"BYBOX", self.distance(), self.distance(), unit]
        if self.chance(25):
            return Command([b"GEOSEARCHSTORE", self.key(), self.key(), *source, *shape, *order,
                            *self.some([b"STOREDIST"])])
        return Command([b"GEOSEARCH", self.key(), *source, *shape, *order, *options])
