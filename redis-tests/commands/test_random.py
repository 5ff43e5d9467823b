"""Random sessions against Quoris and the oracle: the same replies, counters and keys.

    RANDOM_SEED=1234 redis-tests/run test_random.py      # that session alone
    RANDOM_ROUNDS=5000 redis-tests/run test_random.py    # more sessions (default: ROUNDS)
    RANDOM_STEPS=40 ...                                  # steps per session (default: STEPS)

One difference is a failure; nothing is played again to see whether it was an accident. Nothing here
waits for a time to pass and hopes: sessions hold nothing whose outcome depends on when a server
does what it does by itself (random_commands.py), waits are for a state of both servers, and times
left may differ by as much as the commands took, as measured. What fails is played again without
some of its steps as long as it still fails, to show fewer: seed and the steps that are left.
"""

from support.compare import PairTest
from support.generators.session_player import Sessions


class RandomSessions(Sessions, PairTest):
    def setUp(self):
        pass
