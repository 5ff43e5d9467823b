"""Sessions of PHP, the cache of Rails, and Laravel's cache and queue, on a node alone and on three
of which one is killed.

They are Debian's packages. Express: test_jobs_node.py."""

import os
import unittest

from support.applications import PROGRAMS
from support.applications.installed import HAS_LARAVEL, HAS_PHP, NO_LARAVEL, works
from support.applications.job_places import OneNode, ThreeNodes
from support.cluster import SHARDED
from support.harness import quoris_is_oracle

# Laravel 10 starts its scan of a tag at the cursor "0", which newer phpredis takes for the end.
HAS_BROKEN_CACHE_TAGS = HAS_LARAVEL and works("php", "-r", """
    $source = (string) @file_get_contents('Illuminate/Cache/RedisTagSet.php', true);
    exit(str_contains($source, "defaultCursorValue = '0'")
         && version_compare(phpversion('redis'), '6.1', '>=') ? 0 : 1);""")
HAS_RAILS = works("ruby", "-e", "require 'active_support'; require 'redis'")


class Web:
    @unittest.skipUnless(HAS_PHP, "php-cli and php-redis are not installed")
    def test_sessions_of_php(self):
        # It knows one address. In a cluster that is a node which stays.
        self.run_job(["php", os.path.join(PROGRAMS, "php/sessions.php"), str(self.ports[-1])],
                     os.environ)

    def run_laravel(self, script, client):
        self.run_job(["php", os.path.join(PROGRAMS, "php", script), client, str(self.ports[-1])],
                     os.environ)

    @unittest.skipUnless(HAS_LARAVEL, NO_LARAVEL)
    @unittest.skipIf(HAS_BROKEN_CACHE_TAGS,
                     "this Laravel cannot flush a cache tag through this phpredis, even on Redis")
    def test_cache_of_laravel_by_phpredis(self):
        self.run_laravel("laravel_cache.php", "phpredis")

    @unittest.skipUnless(HAS_LARAVEL, NO_LARAVEL)
    def test_cache_of_laravel_by_predis(self):
        self.run_laravel("laravel_cache.php", "predis")

    @unittest.skipUnless(HAS_LARAVEL, NO_LARAVEL)
    def test_queue_of_laravel_by_phpredis(self):
        self.run_laravel("laravel_queue.php", "phpredis")

    @unittest.skipUnless(HAS_LARAVEL, NO_LARAVEL)
    def test_queue_of_laravel_by_predis(self):
        self.run_laravel("laravel_queue.php", "predis")

    @unittest.skipUnless(HAS_RAILS, "ruby-activesupport and ruby-redis are not installed")
    def test_cache_of_rails(self):
        self.run_job(["ruby", os.path.join(PROGRAMS, "ruby/cache.rb")],
                     {**os.environ, "PORTS": " ".join(map(str, self.ports)), "LC_ALL": "C.UTF-8"})


class OnOneNode(Web, OneNode):
    pass


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class WhileANodeIsKilled(Web, ThreeNodes):
    pass


class Sharded(WhileANodeIsKilled):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
