// Where a remote of rclone keeps its files, and whether it encrypts them.
#include "tools/remote/rclone_config.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace quoris::tools::remote::rclone_config_test {
namespace {

constexpr std::string_view kConfig =
    "[store]\ntype = s3\n\n[disk]\ntype = local\n\n"
    "[offsite]\ntype = crypt\nremote = store:bucket\n\n"
    "[typo]\ntype = crypt\nremote = bucket\n\n"
    "[mounted]\ntype = crypt\nremote = /mnt/a:b\n\n"
    "[names]\ntype = alias\nremote = offsite,no_data_encryption=true:\n\n"
    "[quoted]\ntype = alias\nremote = :crypt,remote='store:a,b':main\n\n"
    "[chunks]\ntype = chunker\nremote = offsite:\n\n"
    "[loop]\ntype = alias\nremote = loop:\n";

std::string resolved(std::string_view remote, const std::vector<std::string>& environment = {}) {
  const Result<StoreSetup> setup = resolve_remote(remote, kConfig, environment);
  if (!setup) return "unknown";
  return (setup->is_encrypted ? "encrypted" : "plain") + setup->relative_folder;
}

TEST_CASE("rclone config: every layer of a remote counts", "[tools]") {
  for (const char* const remote : {"offsite:main", "chunks:main", "mounted:main", "quoted:"})
    CHECK(resolved(remote) == "encrypted");
  for (const char* const remote : {"store:bucket", "names:main", "/mnt/backup", "disk:/mnt"})
    CHECK(resolved(remote) == "plain");
  CHECK(resolved("offsite:", {"RCLONE_CRYPT_NO_DATA_ENCRYPTION=true"}) == "plain");
  CHECK(resolved("offsite:", {"RCLONE_CONFIG_TYPO_NO_DATA_ENCRYPTION=true"}) == "encrypted");
  CHECK(resolved("env:", {"RCLONE_CONFIG_ENV_TYPE=crypt", "RCLONE_CONFIG_ENV_REMOTE=store:"}) ==
        "encrypted");
  CHECK(resolved("typo:main") == "encrypted./bucket");
  CHECK(resolved("disk:main") == "plain./main");
  CHECK(resolved("loop:") == "unknown");
  CHECK(resolved("other:") == "unknown");
}

}  // namespace
}  // namespace quoris::tools::remote::rclone_config_test
