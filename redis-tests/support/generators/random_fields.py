"""Random commands about fields of hashes that expire, right and wrong ones.

Times lie in a far future or long ago, so that no reply hangs on when it is asked for.
"""

KEYS = ["h", "h", "h", "other", "string", "absent"]
FIELDS = ["a", "b", "c", "d", "12", ""]
FAR_S = 33_333_333_333
LATEST_MS = 2 ** 46 - 1  # that dump.rdb can hold
NUMBERS = [0, -1, "x", "", "01", " 1", 2 ** 31 - 1, 2 ** 31, 2 ** 63]
CONDITIONS = ["NX", "XX", "GT", "LT"]


class FieldWords:
    def __init__(self, rng):
        self.rng = rng

    def chance(self, percent):
        return self.rng.random() * 100 < percent

    def fields(self, with_values=False):
        """FIELDS, their number and they; sometimes one of these is wrong."""
        found = self.rng.choices(FIELDS, k=self.rng.choice((1, 1, 2, 3, 4)))
        count = len(found) if self.chance(85) else self.rng.choice(NUMBERS)
        if with_values:
            found = [word for field in found for word in (field, self.rng.randrange(9))]
        if self.chance(5):
            found.pop()
        return [self.rng.choice(("FIELDS", "FIELDS", "fields", "FIELDS", "FOO")), count, *found]

    def moment(self, unit_ms):
        moment = FAR_S * 1000 + self.rng.randrange(5000)
        if self.chance(20):
            moment = self.rng.choice((1, 0, -1, LATEST_MS, LATEST_MS + 1, 2 ** 63 - 1, 2 ** 63))
        return "x" if self.chance(2) else moment // unit_ms

    def expiry(self, other):
        """An option of HGETEX or HSETEX, or none."""
        last = self.rng.choice((0, -1, "x", 2 ** 62, 2 ** 63 - 1))
        return self.rng.choice(([], [], ["EXAT", self.moment(1000)], ["PXAT", self.moment(1)],
                                [self.rng.choice(("EX", "PX")), last], [other], [other],
                                ["PERSIST"], ["KEEPTTL"], ["PXAT"], ["PXAT", 5, other]))

    def in_some_order(self, *parts):
        parts = list(parts)
        if self.chance(25):
            self.rng.shuffle(parts)
        return [word for part in parts for word in part]

    def condition(self):
        return self.rng.choices(CONDITIONS, k=self.rng.choice((0, 0, 0, 1, 1, 2)))

    def command(self):
        rng, key = self.rng, self.rng.choice(KEYS)
        written = key if key != "absent" else "h"
        return rng.choice((
            lambda: ["HSET", written, *self.fields(True)[2:]],
            lambda: ["HEXPIREAT", key, self.moment(1000),
                     *self.in_some_order(self.condition(), self.fields())],
            lambda: ["HPEXPIREAT", key, self.moment(1),
                     *self.in_some_order(self.condition(), self.fields())],
            lambda: [rng.choice(("HEXPIRE", "HPEXPIRE")), key, rng.choice((0, -1, "x", 2 ** 62)),
                     *self.in_some_order(self.condition(), self.fields())],
            lambda: [rng.choice(("HEXPIRETIME", "HPEXPIRETIME", "HPERSIST")), key, *self.fields()],
            lambda: [rng.choice(("HTTL", "HPTTL")), "absent", *self.fields()],
            lambda: ["HGETEX", key, *self.in_some_order(self.expiry("PERSIST"), self.fields())],
            lambda: ["HSETEX", written, *self.in_some_order(
                rng.choice(([], [], ["FNX"], ["FXX"], ["FNX", "FXX"])), self.expiry("KEEPTTL"),
                self.fields(True))],
            lambda: ["HGETDEL", key, *self.fields()],
            lambda: [rng.choice(("HDEL", "HGET", "HINCRBY")), written, rng.choice(FIELDS), 1][:4],
            lambda: [rng.choice(("HLEN", "EXISTS", "TYPE", "DEL")), key],
            lambda: rng.choice((["COPY", "h", "other", "REPLACE"], ["RENAME", "other", "h"],
                                ["SET", "string", "x"])),
        ))()
