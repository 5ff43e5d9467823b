// Random requests for the write commands on bits, HyperLogLogs and places, and for RESTORE.
#pragma once

#include <array>
#include <string>

#include "rdb/payload.h"
#include "tests/command/draw.h"

namespace quoris::command::testing {

inline std::string bits_key(Draw& draw) { return draw.one_in(4) ? draw.key() : "bits"; }

inline std::string hll_key(Draw& draw) {
  return draw.one_in(6) ? draw.key() : draw.of({"hll1", "hll2"});
}

inline std::string geo_key(Draw& draw) {
  return draw.one_in(6) ? draw.key() : draw.of({"geo1", "geo2"});
}

inline Words bitfield_request(Draw& draw) {
  Words words = {"BITFIELD", bits_key(draw)};
  for (size_t i = 1 + draw.below(3); i > 0; --i) {
    if (draw.one_in(3)) words = with(words, {"OVERFLOW", draw.of({"WRAP", "SAT", "FAIL"})});
    const std::string type = draw.of({"u8", "i5", "u63", "i64", "i8", "u64"});
    words = with(words, {draw.of({"SET", "INCRBY"}), type, draw.offset(), draw.integer()});
  }
  return words;
}

inline Words pfadd_request(Draw& draw) {
  Words words = {"PFADD", hll_key(draw)};
  const size_t count = draw.one_in(10) ? 400 : draw.below(5);
  for (size_t i = 0; i < count; ++i) words.push_back(std::to_string(draw.below(100'000)));
  return words;
}

inline Words geoadd_request(Draw& draw) {
  Words words = {"GEOADD", geo_key(draw)};
  for (size_t i = 1 + draw.below(3); i > 0; --i) {
    const std::string longitude = std::to_string(draw.below(182));
    words = with(words, {longitude, std::to_string(draw.below(80)), draw.of({"a", "b", "c", "d"})});
  }
  return words;
}

// What DUMP would have answered of a string, a set or a sorted set.
inline Words restore_request(Draw& draw, std::string_view name) {
  using namespace std::string_literals;
  std::string payload = draw.one_in(3)   ? "\0\5value"s
                        : draw.one_in(2) ? "\2\2\1a\1b"s
                                         : "\3\2\1a\0011\1b\0012"s;
  rdb::append_footer(payload);
  Words words = {std::string(name), draw.key(), draw.one_in(2) ? "0" : draw.ms(), payload};
  if (!draw.one_in(4)) words.emplace_back("REPLACE");
  return words;
}

inline constexpr auto kValueGenerators = std::to_array<WriteGenerator>({
    {"SETBIT",
     [](Draw& draw) {
       const std::string offset = draw.one_in(20) ? "50000" : draw.offset();
       return Words{"SETBIT", bits_key(draw), offset, draw.of({"0", "1"})};
     }},
    {"BITOP",
     [](Draw& draw) {
       return Words{"BITOP", draw.of({"AND", "OR", "XOR", "DIFF", "DIFF1", "ANDOR", "ONE"}),
                    bits_key(draw), draw.key(), draw.key()};
     }},
    {"BITFIELD", bitfield_request},
    {"PFADD", pfadd_request},
    {"PFMERGE",
     [](Draw& draw) {
       return Words{"PFMERGE", hll_key(draw), hll_key(draw)};
     }},
    {"PFDEBUG",
     [](Draw& draw) {
       return Words{"PFDEBUG", draw.of({"TODENSE", "ENCODING"}), hll_key(draw)};
     }},
    {"RESTORE", [](Draw& draw) { return restore_request(draw, "RESTORE"); }},
    {"RESTORE-ASKING", [](Draw& draw) { return restore_request(draw, "RESTORE-ASKING"); }},
    {"GEOADD", geoadd_request},
    {"GEORADIUS",
     [](Draw& draw) {
       return Words{"GEORADIUS", geo_key(draw), "50", "50", "5000", "km", "STORE", geo_key(draw)};
     }},
    {"GEORADIUSBYMEMBER",
     [](Draw& draw) {
       return Words{"GEORADIUSBYMEMBER", geo_key(draw), "a", "5000", "km", "STORE", geo_key(draw)};
     }},
    {"GEOSEARCHSTORE",
     [](Draw& draw) {
       return Words{"GEOSEARCHSTORE", geo_key(draw), geo_key(draw), "FROMLONLAT", "50", "50",
                    "BYBOX",          "9000",        "9000",        "km"};
     }},
});

}  // namespace quoris::command::testing
