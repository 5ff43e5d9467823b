// Settings whose values are more than a word of a common kind: what Custom rows point to.
//
// Each parse_* leaves the values as they were when it answers with a reason; reasons are Redis's
// where Redis has the setting.
#pragma once

#include <string>
#include <vector>

#include "server/settings/setting_row.h"

namespace quoris::server::special {

using Outcome = Result<Done, std::string>;

// At most this many addresses in `bind`.
inline constexpr size_t kBindAddressesMax = 16;

Outcome parse_bind(SettingValues& values, const Custom::Input& input);
std::string format_bind(const SettingValues& values);
std::vector<std::string> bind_lines(const SettingValues& values);

Outcome parse_save(SettingValues& values, const Custom::Input& input);
std::string format_save(const SettingValues& values);
std::vector<std::string> save_lines(const SettingValues& values);

Outcome parse_output_limits(SettingValues& values, const Custom::Input& input);
std::string format_output_limits(const SettingValues& values);
std::vector<std::string> output_limit_lines(const SettingValues& values);

Outcome parse_client_memory(SettingValues& values, const Custom::Input& input);
std::string format_client_memory(const SettingValues& values);
std::vector<std::string> client_memory_lines(const SettingValues& values);

Outcome parse_percentiles(SettingValues& values, const Custom::Input& input);
std::string format_percentiles(const SettingValues& values);
std::vector<std::string> percentile_lines(const SettingValues& values);

Outcome parse_log_topics(SettingValues& values, const Custom::Input& input);
std::string format_log_topics(const SettingValues& values);
std::vector<std::string> log_topic_lines(const SettingValues& values);

Outcome parse_consistency(SettingValues& values, const Custom::Input& input);
std::string format_consistency(const SettingValues& values);

Outcome parse_events(SettingValues& values, const Custom::Input& input);
std::string format_events(const SettingValues& values);
std::vector<std::string> event_lines(const SettingValues& values);

// The line of a setting whose value may be empty.
[[nodiscard]] std::vector<std::string> quoted_if_empty(std::string line);

// A word of `bind` that stands for every interface of this machine.
[[nodiscard]] bool is_every_interface(std::string_view address);

// At most this many addresses in `seed`.
inline constexpr size_t kSeedsMax = 64;

// A user with his rules; each word, or none at all, adds to what is there.
Outcome parse_user(SettingValues& values, const Custom::Input& input);
std::string format_users(const SettingValues& values);
std::vector<std::string> user_lines(const SettingValues& values);

Outcome parse_renamed(SettingValues& values, const Custom::Input& input);
std::string format_renamed(const SettingValues& values);
std::vector<std::string> renamed_lines(const SettingValues& values);

Outcome parse_seeds(SettingValues& values, const Custom::Input& input);
std::string format_seeds(const SettingValues& values);
std::vector<std::string> seed_lines(const SettingValues& values);

Outcome parse_replicaof(SettingValues& values, const Custom::Input& input);
std::string format_replicaof(const SettingValues& values);
std::vector<std::string> replicaof_lines(const SettingValues& values);

Outcome parse_partitions(SettingValues& values, const Custom::Input& input);
std::string format_partitions(const SettingValues& values);

Outcome parse_key_groups(SettingValues& values, const Custom::Input& input);
std::string format_key_groups(const SettingValues& values);
std::vector<std::string> key_groups_lines(const SettingValues& values);

// A setting of redis.conf of which only "no" is possible here.
Outcome parse_daemonize(SettingValues& values, const Custom::Input& input);
std::string format_no(const SettingValues& values);

}  // namespace quoris::server::special
