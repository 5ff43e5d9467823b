// Random requests for the write commands on hashes.
#pragma once

#include <array>

#include "tests/command/draw.h"

namespace quoris::command::testing {

inline std::string hash_field(Draw& draw) {
  if (draw.one_in(60)) return std::string(65 + draw.below(300), 'f');  // makes a table of it
  return draw.one_in(3) ? std::to_string(draw.below(200))
                        : draw.of({"a", "b", "c", "7", "", "count"});
}

inline Words hash_pairs_request(Draw& draw, std::string_view name) {
  Words words = {std::string(name), draw.key()};
  // Now and then more fields than a block may hold.
  size_t pairs = draw.one_in(25) ? 150 : 1 + draw.below(3);
  while (pairs-- > 0) words = with(std::move(words), {hash_field(draw), draw.value()});
  if (draw.one_in(20)) words.emplace_back("odd");
  return words;
}

inline Words hash_removal_request(Draw& draw) {
  Words words = {"HDEL", draw.key()};
  for (size_t i = 1 + draw.below(8); i > 0; --i) words.push_back(hash_field(draw));
  return words;
}

inline Words with_fields(Draw& draw, Words words) {
  const size_t count = 1 + draw.below(4);
  words = with(words, {"FIELDS", std::to_string(count)});
  for (size_t i = 0; i < count; ++i) words.push_back(hash_field(draw));
  return words;
}

inline Words field_expiry_request(Draw& draw, std::string_view name, const std::string& time) {
  Words words = {std::string(name), draw.key(), time};
  if (draw.one_in(3)) words.push_back(draw.of({"NX", "XX", "GT", "LT", "bad"}));
  return with_fields(draw, words);
}

inline Words hgetex_request(Draw& draw) {
  Words words = {"HGETEX", draw.key()};
  words = with(words, draw.one_in(4) ? Words{"PERSIST"} : draw.ttl_option());
  return with_fields(draw, words);
}

inline Words hsetex_request(Draw& draw) {
  Words words = {"HSETEX", draw.key()};
  if (draw.one_in(4)) words.push_back(draw.of({"FNX", "FXX"}));
  if (!draw.one_in(4)) words = with(words, draw.one_in(4) ? Words{"KEEPTTL"} : draw.ttl_option());
  const size_t count = draw.one_in(25) ? 150 : 1 + draw.below(3);
  words = with(words, {"FIELDS", std::to_string(count)});
  for (size_t i = 0; i < count; ++i)
    words = with(std::move(words), {hash_field(draw), draw.value()});
  return words;
}

inline constexpr auto kHashGenerators = std::to_array<WriteGenerator>({
    {"HSET", [](Draw& draw) { return hash_pairs_request(draw, "HSET"); }},
    {"HMSET", [](Draw& draw) { return hash_pairs_request(draw, "HMSET"); }},
    {"HSETNX",
     [](Draw& draw) {
       return Words{"HSETNX", draw.key(), hash_field(draw), draw.value()};
     }},
    {"HDEL", hash_removal_request},
    {"HINCRBY",
     [](Draw& draw) {
       return Words{"HINCRBY", draw.key(), hash_field(draw), draw.integer()};
     }},
    {"HINCRBYFLOAT",
     [](Draw& draw) {
       return Words{"HINCRBYFLOAT", draw.key(), hash_field(draw), draw.number()};
     }},
    {"HEXPIRE", [](Draw& draw) { return field_expiry_request(draw, "HEXPIRE", draw.seconds()); }},
    {"HPEXPIRE", [](Draw& draw) { return field_expiry_request(draw, "HPEXPIRE", draw.ms()); }},
    {"HEXPIREAT",
     [](Draw& draw) { return field_expiry_request(draw, "HEXPIREAT", draw.at_seconds()); }},
    {"HPEXPIREAT",
     [](Draw& draw) { return field_expiry_request(draw, "HPEXPIREAT", draw.at_ms()); }},
    {"HPERSIST",
     [](Draw& draw) {
       return with_fields(draw, {"HPERSIST", draw.key()});
     }},
    {"HGETEX", hgetex_request},
    {"HSETEX", hsetex_request},
    {"HGETDEL",
     [](Draw& draw) {
       return with_fields(draw, {"HGETDEL", draw.key()});
     }},
});

}  // namespace quoris::command::testing
