"""The real rclone with stores that refuse, archive or count requests."""

import os
import unittest

from support.fixtures.remotes import RemoteTest, write_config
from support.fixtures.tools import call, url
from support.memory_s3 import MemoryS3


class Stores(RemoteTest):
    remote = ("--remote", "s3:bucket/main")

    def setUp(self):
        super().setUp()
        self.s3 = MemoryS3()
        self.addCleanup(self.s3.close)
        os.environ.pop("AWS_CA_BUNDLE", None)  # rclone 1.60 fails with it, even without TLS
        write_config(self.folder, more=self.s3.section + (
            "[chunks]\ntype = chunker\nremote = offsite:\n"
            "[bare]\ntype = alias\nremote = offsite,no_data_encryption=true:\n"
            "[typo]\ntype = alias\nremote = bucket\n"))
        self.source = self.server()
        call(self.source, "SET", "greeting", "hello")
        self.flags = (*self.remote, "--init", "--unencrypted")
        self.single = ("backup", "--from", url(self.source))

    def test_a_scoped_key_a_503_and_an_archived_backup_stop_no_single_backup(self):
        failures = [(503, "SlowDown")]

        def refuse(method, key):
            if method == "PUT" and "/index/" in key and failures:
                return failures.pop()
            return (403, "AccessDenied") if method == "PUT" and not key else None
        self.s3.refuse = refuse
        self.quoris(*self.single, *self.flags, says="trying again")
        self.s3.archived = set(self.s3.objects)
        call(self.source, "SET", "greeting", "later")
        self.quoris(*self.single, *self.flags, says="the store has archived")
        self.quoris("restore", *self.remote, *self.to)
        self.assertEqual(call(self.target, "GET", "greeting"), b"later")

    def test_a_missing_bucket_is_created(self):
        self.s3.refuse = lambda method, key: (
            (404, "NoSuchBucket") if ("PUT", "") not in self.s3.requests else None)
        self.quoris(*self.single, *self.flags, says="uploaded the backup")

    def test_every_layer_of_a_remote_counts(self):
        self.quoris(*self.single, "--init", "--remote", "bare:main", status=1,
                    says="doesn't encrypt")
        self.quoris(*self.single, "--init", "--unencrypted", "--remote", "typo:main", status=1,
                    says="Is a colon missing?")
        self.quoris(*self.single, "--init", "--remote", "chunks:main", says="uploaded the backup")
        self.assert_not_in_store(b"piece")

    def test_an_idle_backup_makes_few_requests(self):
        """With the default interval, a day has 720 idle uploads."""
        self.follow(self.source, *self.flags, "--upload-interval", "1s")

        def after_indexes(count):
            def indexes():
                return sum(method == "PUT" and "/index/" in key for method, key in self.s3.requests)
            wanted = indexes() + count
            self.wait(lambda: indexes() >= wanted)
            return len(self.s3.requests)
        after_indexes(3)
        after_indexes(3)
        first = after_indexes(1)
        daily = (after_indexes(5) - first) * 720 // 5
        print("requests a day:", daily)
        self.assertLess(daily, 5000, self.s3.requests[first:])


if __name__ == "__main__":
    unittest.main()
