"""The harness's waits allow for a busy machine, on a simulated clock."""

import unittest
from unittest import mock

from support import deadline, harness


class BusyMachine(unittest.TestCase):
    """Each poll takes a second, for `share` of which the server waits for a processor."""

    def setUp(self):
        self.now_s, self.share = 0, 0.0
        server = mock.Mock(pid=-1)
        clock = mock.Mock(monotonic=lambda: self.now_s, sleep=self.tick)
        self.enterContext(mock.patch.multiple(harness, time=clock, _running={server}))
        self.enterContext(mock.patch.multiple(
            deadline, time=clock, disk_waited_s=lambda: 0.0,
            threads_waited_s=lambda pid: self.now_s * self.share if pid == server.pid else 0.0))

    def tick(self, _seconds):
        self.now_s += 1

    def seconds_until_failure(self, share):
        self.share = share
        with self.assertRaisesRegex(AssertionError, "it never holds"):
            harness.wait_until(lambda: False, "it never holds", 10)
        return self.now_s

    def test_a_quiet_machine_gets_no_more_time(self):
        self.assertEqual(self.seconds_until_failure(0.0), 11)

    def test_time_without_a_processor_does_not_count(self):
        self.assertEqual(self.seconds_until_failure(0.75), 41)

    def test_the_allowance_has_a_limit(self):
        self.assertEqual(self.seconds_until_failure(1.0), deadline.HARD_LIMIT_S + 1)
