#include "server/settings/container_values.h"

#include <catch2/catch.hpp>
#include <map>

#include "admin/rows/rows.h"
#include "server/settings/cgroups.h"
#include "server/settings/command_line.h"

namespace quoris::server::container_values_test {
namespace {

using Files = std::map<std::string, std::string>;

ConfigFiles reader_of(const Files& files) {
  const auto read = [&files](const std::string& path) -> Result<std::string> {
    if (!files.contains(path)) return Error{Errc::not_found, "no such file"};
    return files.at(path);
  };
  return {.read = read, .match = nullptr};
}

// Returns the setting's value after a start with these variables, or "refused".
std::string started(std::string_view name, const std::vector<std::string>& environment,
                    const Files& files = {}) {
  std::vector<Assignment> assignments = parse_environment(environment);
  resolve_container_values(assignments, reader_of(files));
  Settings settings{command_table()};
  if (!settings.apply_all(assignments)) return "refused";
  return format_setting(*find_setting(name), settings.values());
}

std::string maxmemory(const std::string& text, const Files& files = {}) {
  return started("maxmemory", {"QUORIS_MAXMEMORY=" + text}, files);
}

}  // namespace

TEST_CASE("container values: sizes take fractions and binary units", "[settings]") {
  CHECK(maxmemory("3Gi") == "3221225472");
  CHECK(maxmemory("2MiB") == "2097152");
  CHECK(maxmemory("1.5gb") == "1610612736");
  CHECK(maxmemory("0.5k") == "500");
  for (const char* bad : {"1.5", "-1Gi", "Gi", "1e3Mi", "nanGi", "infGi", "0.0001k", "1.5gx",
                          "99999999999999Gi", "1.2.3gb"}) {
    CAPTURE(bad);
    CHECK(maxmemory(bad) == "refused");
  }
}

TEST_CASE("container values: a percentage refers to the lowest memory limit", "[settings]") {
  CHECK(maxmemory("75%") == "refused");
  Files files = {{"/proc/meminfo", "MemTotal:   1000 kB\nMemFree: 5 kB\n"},
                 {"/proc/self/cgroup", "4:memory:/host/path\n0::/pod/app\n"},
                 {"/sys/fs/cgroup/pod/app/memory.max", "max\n"}};
  CHECK(maxmemory("75%", files) == "768000");
  files["/sys/fs/cgroup/pod/memory.max"] = "8000\n";
  CHECK(maxmemory("75%", files) == "6000");
  files["/sys/fs/cgroup/memory/memory.limit_in_bytes"] = "4000\n";
  CHECK(maxmemory("75%", files) == "3000");
  files["/sys/fs/cgroup/pod/app/memory.high"] = "2000\n";
  CHECK(maxmemory("75%", files) == "1500");
  files["/proc/self/cgroup"] = "4:cpu,memory,pids:/app\n";
  CHECK(maxmemory("75%", files) == "3000");
  files["/sys/fs/cgroup/cpu,memory,pids/app/memory.limit_in_bytes"] = "1000\n";
  CHECK(maxmemory("75%", files) == "750");
  for (const char* bad : {"0%", "101%", "-5%", "%"}) CHECK(maxmemory(bad, files) == "refused");
  CHECK(started("maxmemory-clients", {"QUORIS_MAXMEMORY_CLIENTS=5%"}, files) == "5%");
}

TEST_CASE("container values: the lowest CPU quota counts, in whole cores", "[settings]") {
  Files files = {{"/proc/self/cgroup", "5:cpuset:/other\n3:cpu,cpuacct:/\n0::/pod/app\n"},
                 {"/sys/fs/cgroup/pod/app/cpu.max", "max 100000\n"},
                 {"/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n"},
                 {"/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n"}};
  CHECK(cores_in_quota(reader_of(files)) == UINT64_MAX);
  files["/sys/fs/cgroup/pod/cpu.max"] = "200000 50000\n";
  CHECK(cores_in_quota(reader_of(files)) == 4);
  files["/sys/fs/cgroup/cpu/cpu.cfs_quota_us"] = "199000\n";
  CHECK(cores_in_quota(reader_of(files)) == 1);
}

TEST_CASE("container values: a percentage in memory-limit follows the machine", "[settings]") {
  const auto read = [](const std::string& path) -> Result<std::string> {
    if (path != "/proc/meminfo") return Error{Errc::not_found, "no such file"};
    return std::string("MemTotal:   1000 kB\n");
  };
  const std::vector<std::string> environment = {"QUORIS_MAXMEMORY=50%", "QUORIS_MEMORY_LIMIT=25%"};
  std::vector<Assignment> assignments = parse_environment(environment);
  resolve_container_values(assignments, {.read = read, .match = nullptr});
  Settings settings{command_table()};
  settings.set_usable_memory(1'024'000);
  REQUIRE(settings.apply_all(assignments));
  CHECK(settings.values().memory_limit == 256'000);
  CHECK(settings.values().maxmemory == 128'000);
  CHECK(settings.follow_usable_memory(4'000'000));
  CHECK(settings.values().memory_limit == 1'000'000);
  CHECK(settings.values().maxmemory == 500'000);
  CHECK(settings.rewrite_forms().at(find_setting("memory-limit")) == "25%");
  for (const std::string bad : {"0%", "101%", "%"}) {
    CHECK(started("memory-limit", {"QUORIS_MEMORY_LIMIT=" + bad},
                  {{"/proc/meminfo", "MemTotal:   1000 kB\n"}}) == "refused");
  }
}

TEST_CASE("container values: an unusable secret file prevents the start", "[settings]") {
  const std::string variable = "QUORIS_REQUIREPASS_FILE=/secret";
  const Files files = {{"/secret", "two words \r\n"}};
  CHECK(started("requirepass", {variable}, files) == "two words ");
  CHECK(started("requirepass", {variable}, {{"/secret", "\xEF\xBB\xBFword\r\n"}}) == "word");
  CHECK(started("requirepass", {variable}, {{"/secret", "\xFF\xFEw"}}) == "refused");
  CHECK(started("requirepass", {variable}) == "refused");
  CHECK(started("requirepass", {variable}, {{"/secret", "\n"}}) == "refused");
  CHECK(started("requirepass", {variable, "QUORIS_REQUIREPASS=x"}, files) == "refused");
  CHECK(started("tls-key-file", {"QUORIS_TLS_KEY_FILE=/secret"}, files) == "/secret");
}

}  // namespace quoris::server::container_values_test
