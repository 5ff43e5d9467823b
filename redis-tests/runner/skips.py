"""The skips that CI allows. With QUORIS_CI set, `run` counts any other skip as a failure."""

from runner.marks import matches

# A pattern of the reason that a test gives, and patterns of the tests that may give it.
ALLOWED_SKIPS = {
    # Features that a kernel or container may lack.
    "network namespaces are not allowed here: *": (
        "test_cluster.Network.*", "test_history.*", "test_outages.*", "test_package.*",
        "test_changelog.*", "test_check_config.*", "test_tls.*_remote_node_*",
        "test_package_booted.*", "test_probe.*_address"),
    "no netem here: *": ("test_cluster.Network.*",),
    "no loop devices here: *": ("test_real_power_cuts.*",),
    "no fast disk with ext4 or XFS here: *": ("test_direct_writes.*",),
    "no IPv6 here: *": ("test_cluster.*",),
    "mount namespaces are not allowed here": ("test_settings.*.test_syslog", "test_small_volume.*"),
    "this kernel doesn't tell * huge pages": ("test_settings.*.test_huge_pages_*",),
    "this machine has no address but the loopback": ("test_settings.*",),
    "needs * open files, *": ("test_hostile.*",),
    # Only `scripts/test --full` installs these, and its slow tests may not skip them.
    "sidekiq is not installed": ("test_jobs_defaults.EachLibrary.*sidekiq*",
                                 "test_jobs_groups.*sidekiq*"),
    "php-redis, * are not all installed": ("test_jobs_defaults.EachLibrary.*laravel*",),
    # A bug in Debian 13's libraries.
    "this Laravel cannot flush a cache tag *": ("test_web.*.test_cache_of_laravel_by_phpredis",),
    # scripts/test does not install these.
    "docker-compose is not installed": ("test_deployment.*.test_compose_accepts_*",),
    "lintian is not installed": ("test_package.*lintian*",),
}


def is_allowed_skip(name, reason):
    return any(matches(reason, [pattern]) and matches(name, tests)
               for pattern, tests in ALLOWED_SKIPS.items())
