// What two reports of a site's masters say about the time between them.
#include "tools/copy/census.h"

#include <catch2/catch.hpp>
#include <string>

#include "tests/fails_with.h"
#include "tools/copy/marks.h"

namespace quoris::tools::copying {
namespace {

MasterReport report_of(const std::string& run_id, uint64_t keys, const std::string& field = "") {
  return {.info = {.text = "\r\nrun_id:" + run_id + "\r\n" + field + "\r\n"},
          .keys = {{DbIndex{0}, keys}}};
}

// Three shards, of which the last one varies.
Census census_with(const MasterReport& last) {
  return {.masters = {report_of("a", 100), report_of("b", 100), last}};
}

TEST_CASE("census: changes that no feed names are a gap", "[tools]") {
  fails_with("copy: only the feeds tell of changes");
  const auto gap = [](const std::string& before, const std::string& after) {
    return std::string(census_with(report_of("c", 100, after))
                           .gap_since(census_with(report_of("c", 100, before))));
  };
  CHECK(gap("cmdstat_swapdb:calls=1,usec=3", "cmdstat_swapdb:calls=1,usec=3").empty());
  CHECK(gap("cmdstat_info:calls=7", "cmdstat_info:calls=9").empty());
  CHECK(gap("", "cmdstat_swapdb:calls=1,usec=3") == "has swapped databases");
  CHECK(gap("cmdstat_flushdb:calls=1", "cmdstat_flushdb:calls=2") == "was flushed");
  CHECK(gap("cmdstat_info:calls=7", "cmdstat_info:calls=1") == "has reset its statistics");
  CHECK(gap("cmdstat_info:calls=1", "cmdstat_info:calls=1") == "has reset its statistics");
  CHECK(gap("", "cmdstat_pfdebug:calls=1") == "may have converted a HyperLogLog");
  CHECK(gap("master_replid:1", "master_replid:2") == "has restarted or failed over");
}

TEST_CASE("census: one shard that comes back empty has lost its keys", "[tools]") {
  fails_with("copy: the loss of one shard is measured against all");
  const Census before = census_with(report_of("c", 100));
  CHECK(census_with(report_of("restarted", 5)).has_lost_keys_since(before));
  CHECK_FALSE(census_with(report_of("promoted", 90)).has_lost_keys_since(before));
  CHECK_FALSE(census_with(report_of("c", 0)).has_lost_keys_since(before));
  const Census merged{.masters = {report_of("a", 150), report_of("b", 150)}};
  CHECK_FALSE(merged.has_lost_keys_since(before));
}

TEST_CASE("census: versions compare as numbers, and an unknown one counts as new", "[tools]") {
  const auto is_old = [](const std::string& version) {
    return Census{.masters = {report_of("a", 1, "redis_version:" + version)}}.is_older_than(6, 2);
  };
  for (const char* version : {"5.9.1", "6.0.20", "6.0"}) CHECK(is_old(version));
  for (const char* version : {"6.2.0", "6.10.0", "10.0.0", ""}) CHECK_FALSE(is_old(version));
}

TEST_CASE("marks: a name counts once, and the limit drops all names", "[tools]") {
  Marks marks(1'000);
  for (int i = 0; i < 100; ++i) marks.add("hot");
  CHECK(marks.take() == Names{"hot"});
  marks.add(std::string(600, 'a'));
  CHECK(marks.overflows() == 0);
  marks.add(std::string(600, 'b'));
  CHECK(marks.overflows() == 1);
  CHECK(marks.take().empty());
}

}  // namespace
}  // namespace quoris::tools::copying
