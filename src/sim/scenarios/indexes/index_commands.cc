#include "sim/scenarios/indexes/index_commands.h"

#include <fmt/format.h>

#include <array>
#include <bit>

#include "base/units.h"
#include "sim/scenarios/transactions/pipeline.h"

namespace quoris::sim {

namespace {

std::string vector_blob(uint64_t n) {
  const auto bytes = std::bit_cast<std::array<char, 8>>(std::array{static_cast<float>(n), 1.0F});
  return {bytes.begin(), bytes.end()};
}

// A long text makes the hash a large value, which RENAME and resyncs treat differently.
Words put_document(const DocumentGroup& group, const std::string& key, uint64_t n,
                   const std::string& tag) {
  const std::string text = fmt::format("{} running {}", tag, std::string(n % 2 * 80, 'x'));
  if (!group.is_json) {
    return {"HSET", key, "round", tag, "n", std::to_string(n), "text", text, "v", vector_blob(n)};
  }
  return {"JSON.SET", key, "$",
          fmt::format(R"({{"round":"{}","n":{},"text":"{}","v":[{},1]}})", tag, n, text, n)};
}

std::string round_tag(uint64_t round) { return fmt::format("r{}", round); }

DocumentWrite draw_expiring_write(SimRng& rng, const DocumentGroup& group, uint64_t n) {
  const uint64_t ttl_ms = rng.between(50, 900);
  const std::string& key = group.keys[0];
  Words expiry = {"PEXPIRE", key, std::to_string(ttl_ms)};
  if (!group.is_json && rng.chance(500)) {
    expiry = {"HPEXPIRE", key, std::to_string(ttl_ms), "FIELDS", "2", "round", "text"};
  }
  return {.commands = {put_document(group, key, n, round_tag(group.round)), expiry},
          .value = std::to_string(n),
          .ttl_us = ttl_ms * kUsPerMs};
}

std::string field_in_row(const resp::Value& row, std::string_view name) {
  for (size_t i = 0; i + 1 < row.items.size(); i += 2) {
    if (row.items[i].text == name) return row.items[i + 1].text;
  }
  return "missing";
}

}  // namespace

DocumentGroup draw_document_group(SimRng& rng, uint64_t round, size_t index) {
  DocumentGroup group{.round = round,
                      .is_json = index % 2 == 1,
                      .style = static_cast<DocumentGroup::Style>(index / 2 % 3)};
  const std::string name = fmt::format("{}.{}", round, index);
  group.prefix = fmt::format("{}{}:", kIndexedPrefix, rng.chance(350) ? "{" + name + "}" : name);
  const uint64_t keys = group.style == DocumentGroup::Style::expiring ? 1 : rng.between(1, 4);
  for (uint64_t i = 0; i < keys; ++i) group.keys.push_back(group.prefix + std::to_string(i));
  return group;
}

DocumentWrite draw_document_write(SimRng& rng, const DocumentGroup& group, uint64_t n) {
  if (group.style == DocumentGroup::Style::expiring) return draw_expiring_write(rng, group, n);
  if (rng.chance(40)) {
    const std::string index = fmt::format("deleting{}", n);
    return {.commands = {
                draw_index_definition(rng, index, group.is_json, group.prefix),
                rng.chance(500) ? Words{"FT.DROPINDEX", index, "DD"} : Words{"FT.DROP", index}}};
  }
  const bool is_replaced = group.style == DocumentGroup::Style::replaced;
  const uint64_t choice = rng.below(10);
  const std::string tag = choice == 1 ? "none" : round_tag(group.round);
  DocumentWrite write{.value = choice <= 1 ? "" : std::to_string(n)};
  for (const std::string& key : group.keys) {
    if (choice == 0) {
      write.commands.push_back(is_replaced ? Words{"SET", key, "text"} : Words{"DEL", key});
    } else if (is_replaced) {
      write.commands.push_back(put_document(group, "new-" + key, n, tag));
      write.commands.push_back({"RENAME", "new-" + key, key});
    } else {
      write.commands.push_back(put_document(group, key, n, tag));
    }
  }
  return write;
}

Words renaming_script(const DocumentGroup& group) {
  return eval_of(
      "for _, key in ipairs(KEYS) do "
      "  if redis.call('EXISTS', key) == 1 then redis.call('RENAME', key, 'old-' .. key) end "
      "end",
      group.round, group.keys);
}

Words draw_index_definition(SimRng& rng, const std::string& name, bool is_json,
                            std::string_view prefix) {
  Words words = {"FT.CREATE", name, "ON", is_json ? "JSON" : "HASH", "PREFIX", "1"};
  words.insert(words.end(), {std::string(prefix), "SCHEMA"});
  const auto add_field = [&](const std::string& field, const Words& type) {
    words = join_words(join_words(words, {is_json ? "$." + field : field, "AS", field}), type);
  };
  add_field("round", {"TAG"});
  add_field("n", rng.chance(500) ? Words{"NUMERIC", "SORTABLE"} : Words{"NUMERIC"});
  add_field("text", {"TEXT"});
  add_field("v", {"VECTOR", rng.chance(500) ? "HNSW" : "FLAT", "6", "TYPE", "FLOAT32", "DIM", "2",
                  "DISTANCE_METRIC", "L2"});
  return words;
}

Words draw_index_query(SimRng& rng, const std::string& index, uint64_t round) {
  const std::string by_tag = fmt::format("@round:{{{}}}", round_tag(round));
  const auto search = [&index](const std::string& query, const Words& options) {
    return join_words({"FT.SEARCH", index, query, "RETURN", "1", "n", "LIMIT", "0", "99"}, options);
  };
  switch (rng.below(5)) {
    case 0:
      return {"FT.AGGREGATE", index, by_tag, round % 2 == 0 ? "LOAD" : "GROUPBY", "2",
              "@__key",       "@n"};
    case 1:
      return search(round_tag(round) + " runs", {});
    case 2:
      return search(by_tag + " @n:[0 +inf]", {"SORTBY", "n"});
    case 3:
      return search(fmt::format("({})=>[KNN 99 @v $near]", by_tag),
                    {"PARAMS", "2", "near", vector_blob(0), "DIALECT", "2"});
    default:
      return search(by_tag, {});
  }
}

Words index_script(const std::vector<Words>& commands, const Words& keys, uint64_t variant,
                   bool is_undone) {
  // In ARGV each command follows the count of its words. A missing or failed index is no error.
  std::string source =
      "local at, results = 1, {} "
      "while at <= #ARGV do "
      "  local last = at + ARGV[at] "
      "  local result = redis.pcall(unpack(ARGV, at + 1, last)) "
      "  local why = type(result) == 'table' and result.err "
      "  if why and not (why:find('no such index') or why:find('Unknown') "
      "or why:find('OOM the index')) then "
      "    return result "
      "  end "
      "  results[#results + 1] = result "
      "  at = last + 1 "
      "end ";
  source += is_undone ? "local s = 'x' while true do s = s .. s end" : "return results";
  Words eval = eval_of(source, variant, keys);
  for (const Words& command : commands) {
    eval.push_back(std::to_string(command.size()));
    eval.insert(eval.end(), command.begin(), command.end());
  }
  return eval;
}

std::optional<std::map<std::string, std::string>> found_documents(const Words& query,
                                                                  const resp::Value& reply) {
  const std::vector<resp::Value>& items = reply.items;
  const bool is_search = query[0] == "FT.SEARCH";
  const size_t step = is_search ? 2 : 1;
  if (items.empty() || (items.size() - 1) % step != 0) return std::nullopt;
  std::map<std::string, std::string> found;
  for (size_t i = 1; i < items.size(); i += step) {
    const resp::Value& row = items[i + step - 1];
    const std::string key = is_search ? items[i].text : field_in_row(row, "__key");
    if (!found.emplace(key, field_in_row(row, "n")).second) return std::nullopt;
  }
  if (is_search && static_cast<size_t>(items[0].integer) != found.size()) return std::nullopt;
  return found;
}

bool is_unknown_index(const resp::Value& reply) {
  return reply.kind == resp::Value::Kind::error &&
         (reply.text.ends_with("no such index") || reply.text.starts_with("Unknown"));
}

}  // namespace quoris::sim
