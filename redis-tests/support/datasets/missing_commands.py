"""The commands of Redis that Quoris does not implement."""

# Redis has these, Quoris does not yet: the list is exact, so whoever adds a command takes it off.
NOT_YET = set("""
    module|load module|loadex module|unload
""".split())
