// The commands of the scenario `indexes`, and the reading of their replies.
//
// A document has the number of its round as a tag and as a word, the number `n` of its write, and a
// vector. Every query asks for all documents of one round.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/clients/scripted_client.h"

namespace quoris::sim {

inline constexpr std::string_view kIndexedPrefix = "indexes:";

// Documents that are always written together.
struct DocumentGroup {
  enum class Style : uint8_t {
    in_place,  // its keys keep their type
    replaced,  // its keys are renamed, and overwritten by other types
    expiring,  // its one key is written once, with a TTL
  };

  uint64_t round = 0;
  bool is_json = false;
  Style style = Style::in_place;
  std::string prefix = {};
  Words keys = {};
};

struct DocumentWrite {
  std::vector<Words> commands = {};  // they must run atomically
  std::string value = {};            // empty if queries no longer find the documents
  uint64_t ttl_us = 0;
};

[[nodiscard]] DocumentGroup draw_document_group(SimRng& rng, uint64_t round, size_t index);
[[nodiscard]] DocumentWrite draw_document_write(SimRng& rng, const DocumentGroup& group,
                                                uint64_t n);
// Returns a script that renames the documents, if they exist, to keys that no index covers.
[[nodiscard]] Words renaming_script(const DocumentGroup& group);

[[nodiscard]] Words draw_index_definition(SimRng& rng, const std::string& name, bool is_json,
                                          std::string_view prefix = kIndexedPrefix);
[[nodiscard]] Words draw_index_query(SimRng& rng, const std::string& index, uint64_t round);

// Returns a script that runs the commands and replies like EXEC. If `is_undone`, it then runs out
// of memory instead.
[[nodiscard]] Words index_script(const std::vector<Words>& commands, const Words& keys,
                                 uint64_t variant, bool is_undone = false);

// Returns `n` by key, or nothing if the reply is malformed, repeats a key, or has a wrong total.
[[nodiscard]] std::optional<std::map<std::string, std::string>> found_documents(
    const Words& query, const resp::Value& reply);

[[nodiscard]] bool is_unknown_index(const resp::Value& reply);

}  // namespace quoris::sim
