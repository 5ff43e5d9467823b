"""Which tests get which pytest marker (see pytest.ini): patterns of `file.Class.method`."""

import fnmatch
import pathlib

MARKS = {
    # They must pass on a busy machine, and need only Python and Debian 12's redis-server.
    "smoke": (
        "test_backup.OfAMember.test_a_copy_is_sound_*",
        "test_cases.*",
        "test_continuous_backup.Standalone.test_random_writes_*",
        "test_failover.OnlyPrimary.*",
        "test_psync.OnePartition.test_a_copy_under_writes_*",
        "test_restore.OfOneNode.test_all_types_*",
        "test_simulator.FixedSeeds.*",
        "test_split.UnderLoad.test_a_fourth_node_*",
        "test_stored_data.*",
    ),
    "serial": (
        # Bounds on elapsed time or on CPU time.
        "test_backup_transactions.Recover.test_a_prepared_part_*",
        "test_beside_sentinel.*",
        "test_client_failover.*",
        "test_clients_cluster.Failover.*",
        "test_cluster.Faults.*",
        "test_cluster.Network.*",
        "test_cluster_busy.*",
        "test_cluster_ends.*",
        "test_cluster_large.*",
        "test_cluster_long_transactions.*",
        "test_cluster_overload.*",
        "test_crash.Crash.*",
        "test_crash_report.*",
        "test_disk_trouble.*",
        "test_failover.*",
        "test_history.*Bank.*",
        "test_history.*Faults.*",
        "test_hostile.*",
        "test_json.Failover.*",
        "test_metrics.*",
        "test_older_release.*",
        "test_observability.*",
        "test_outages.*",
        "test_script_libraries.ScriptTime.*",
        "test_server.*",
        "test_slots_port.UnderLoad.*",
        "test_tool_matrix.*",
        # They keep every core busy and have fixed deadlines.
        "test_chart_installed.*",
        "test_dashboard.*",
        "test_docs.*",
        "test_jobs_defaults.*Nodes.*",
        "test_peers.Replicaof.*",
        "test_simulator.InTheBrowser.*",
        # Its classes build the same package file.
        "test_package.*",
        # scripts/cluster derives further ports from the one it is given.
        "test_scripts.*",
    ),
    "slow": (
        "test_all_writes.OnePartition.*beyond_the_memory*",
        "test_rejoin.*forgotten*",
        "test_all_writes.Sharded.*",
        "test_beside_sentinel.*.test_every_job_*",
        "test_beside_sentinel.*.test_they_neither_*",
        "test_beside_sentinel.OfValkey.*",
        "test_chart_installed.*",
        "test_command_memory.CommandTable.*",
        "test_cases_cluster.*AtSequencer.*",
        "test_client_failover.Sharded.test_the_master_*",
        "test_clients_json_bloom.Sharded.*",
        "test_clients_json_bloom.WhileANodeIsKilled.*",
        "test_declared_settings.*.test_a_standby_*",
        "test_cluster_any.Owing.test_two_nodes_*",
        "test_cluster_bootstrap.SameSeeds.test_wiped_seeds*",
        "test_cluster_bootstrap.SecretRotation.*no_secret*",
        "test_cluster_large.*",
        "test_cluster_long_transactions.Waiting*",
        "test_cluster_values.HangUp.*",
        "test_cluster_values.NodeDown.*",
        "test_cluster_values.SidekiqBacklog.*",
        "test_deployment.*several_nodes*",
        "test_export_transactions.FiveNodes.*",
        "test_cluster_segments.Handover.*",
        "test_failover.Soak.*",
        "test_guarantees.*a_follower",
        "test_guarantees.*two_nodes*",
        "test_history.Bank.*",
        "test_history.ShardedFaults.*",
        "test_live_migration.Sharded.*",
        "test_live_migration.Standalone.*",
        "test_load_balancer.*rolling_restart*",
        "test_jobs.*.test_celery",
        "test_jobs.*.test_sidekiq",
        "test_jobs.Sharded.*",
        "test_jobs_defaults.FiveNodes.*_killed",
        "test_jobs_defaults.ThreeNodes.*_another_node_is_killed",
        "test_jobs_defaults.ThreeNodes.*_leaves",
        "test_jobs_defaults.ThreeShardedNodes.*",
        "test_jobs_node.Sharded.*",
        "test_json_random.OneNode.*large*resp3",
        "test_json_random.ThreeNodes.*",
        "test_older_release.From030.*",
        "test_outages.*",
        "test_package.*",
        "test_peers.Replicaof.*",
        "test_psync.OnePartition.*standby*",
        "test_psync.Resuming.*split*",
        "test_psync.Sharded.*committed*",
        "test_random_cluster.Soak.*",
        "test_random_connections.Soak.*",
        "test_role_changes.OnePartition.*frozen*",
        "test_role_changes.Sharded.*is_down",
        "test_role_changes.Sharded.*with_redis",
        "test_sentinel_failover.*.test_redis_rb",
        "test_sentinel_failover.*_isolated_*",
        "test_sentinel_port.Isolated.*",
        "test_slots_port.Changes.*_isolated_*",
        "test_slots_port.Changes.*_proxy_*",
        "test_slots_port.Changes.*_tls_*",
        "test_slots_port.FiveNodes.*",
        "test_slots_port.UnderLoad.*",
        "test_split_tools.*_supplies_only_*",
        "test_split_tools.Running.*",
        "test_unattended.*",
        "test_undo_history.*more_seeds",
        "test_web.*",
    ),
}


def name_of(node_id):
    """Turns pytest's `folder/file.py::Class::method` into `file.Class.method`."""
    path, *names = node_id.split("::")
    return ".".join([pathlib.Path(path).stem, *names])


def matches(name, patterns):
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)


def marks_of(name):
    return [mark for mark, patterns in MARKS.items() if matches(name, patterns)]
