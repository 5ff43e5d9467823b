#include "tools/common/indexes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/join_strings.h"
#include "resp/refusals.h"
#include "search/schema/dump.h"
#include "search/schema/render.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

// Stops at the first command that the target refuses, and then returns false.
Result<bool> send_definition(Site& target, const search::DefinitionCommands& commands,
                             LeftOut& refused) {
  for (const std::vector<std::string>& words : commands) {
    std::string refusal;
    const Status sent = target.retry([&]() -> Status {
      const auto reply =
          target.owner_of({}).call(std::vector<std::string_view>(words.begin(), words.end()));
      if (!reply) return reply.error();
      refusal = resp::error_in(*reply);
      return ok();
    });
    if (!sent) return sent.error();
    if (refusal.empty()) continue;
    if (refusal.starts_with("ERR unknown command")) refusal = "the target has no search";
    refused.add(search::refused_index_kind(refusal), words[1]);
    return false;
  }
  return true;
}

// A replica answers a plain FT.INFO from its own index, but leaves a MULTI to the primaries.
Result<resp::Value> read_index_info(Client& server, const std::string& name, bool asks_primaries) {
  if (!asks_primaries) return server.call({"FT.INFO", name});
  const auto replies = server.pipeline(3, [&name](Connection& connection) {
    connection.send({"MULTI"});
    connection.send({"FT.INFO", name});
    connection.send({"EXEC"});
  });
  if (!replies) return replies.error();
  return replies->back().items.empty() ? replies->back() : replies->back().items[0];
}

std::string error_in_index_info(const resp::Value& info) {
  if (info.items.empty()) return info.text;
  return field_of(field_of(info, "Index Errors"), "last indexing error").text;
}

// Doesn't wait for the links of vectors: queries work without them, and they add little memory.
Status await_index(Client& server, const std::string& name, const LineSink& print,
                   LeftOut& refused) {
  constexpr uint64_t kBuildPollUsMax = 1'000'000;
  ProgressTimer progress(server.edge().clock);
  uint64_t pause_us = 5'000;
  bool asks_primaries = false;
  while (true) {
    const Result<resp::Value> info = read_index_info(server, name, asks_primaries);
    if (!info) return info.error();
    const std::string error = error_in_index_info(*info);
    if (error.starts_with("OOM")) {
      refused.add(search::refused_index_kind(error), name);
      return ok();
    }
    if (info->items.empty() && !error.starts_with("Timeout") && !error.starts_with("LOADING")) {
      if (asks_primaries) return ok();
      print(fmt::format("WARNING: the index {} was not verified: {}", quote_for_display(name),
                        error));
      return ok();
    }
    const double part =
        parse_double(field_of(*info, "percent_indexed").text).value_or(info->items.empty() ? 0 : 1);
    if (part >= 1) {
      if (std::exchange(asks_primaries, true)) return ok();
      continue;
    }
    if (progress.is_due())
      print(fmt::format("indexing: {:.0f} % of {}", 100 * part, quote_for_display(name)));
    pause_us = std::min(2 * pause_us, kBuildPollUsMax);
    server.edge().pause(pause_us);
  }
}

Status verify_indexes(Filler& filler, const KeySource& keys, const search::Catalog& wanted,
                      const LineSink& print, LeftOut& refused) {
  LeftOut unused;
  const Result<IndexDefinitions> found = read_indexes(filler.site(), unused);
  if (!found) return found.error();
  for (const auto& [name, schema] : found->catalog.indexes()) {
    if (!wanted.indexes().contains(name)) continue;
    if (Status built = await_index(filler.site().owner_of({}), name, print, refused); !built)
      return built;
  }
  return filler.verify_again(keys);
}

}  // namespace

std::string catalog_of_dump(const rdb::IndexData& data, LeftOut& unsupported) {
  const auto on_refused = [&unsupported](const std::string& kind, std::string_view name) {
    unsupported.add(kind, name);
  };
  return search::read_dumped_catalog(data, on_refused).encode();
}

Result<uint64_t> write_indexes(Site& target, const IndexDefinitions& wanted, bool replaces,
                               LeftOut& refused) {
  LeftOut unused;
  const Result<IndexDefinitions> found = read_indexes(target, unused);
  if (!found) return found.error();
  uint64_t created = 0;
  for (const auto& [name, schema] : wanted.catalog.indexes()) {
    const bool exists = found->catalog.indexes().contains(name);
    const bool is_same = exists && is_same_index(*schema, *found->catalog.find(name),
                                                 wanted.is_exact && found->is_exact);
    if (exists && !is_same && !replaces) {
      refused.add(search::refused_index_kind("the target has another one of that name"), name);
      continue;
    }
    search::DefinitionCommands commands;
    if (!is_same) commands = search::schema_commands(*schema);
    if (exists && !is_same) {
      commands.insert(commands.begin(), std::vector<std::string>{"FT._DROPINDEXIFX", name});
    }
    for (const std::string& alias : wanted.catalog.aliases_of(name)) {
      const auto taken = found->catalog.aliases().find(alias);
      const bool is_free = taken == found->catalog.aliases().end();
      if (!is_free && taken->second != name && !replaces) {
        refused.add("an alias (it names another index at the target)", alias);
      } else if (is_free || !is_same || taken->second != name) {
        commands.push_back({replaces ? "FT.ALIASUPDATE" : "FT._ALIASADDIFNX", alias, name});
      }
    }
    const Result<bool> is_taken = send_definition(target, commands, refused);
    if (!is_taken) return is_taken.error();
    if (*is_taken && !is_same) ++created;
  }
  return created;
}

Status load_indexes(Filler& filler, const KeySource& keys, std::string_view catalog,
                    const LineSink& print, LeftOut* left_out) {
  if (catalog.empty()) return ok();
  if (!filler.options().selection.has_indexes()) {
    print("search indexes are left out, because not all keys of database 0 are selected");
    return ok();
  }
  Result<search::Catalog> decoded = search::Catalog::decode(catalog);
  if (!decoded) return filler.after_some(decoded.error());
  if (filler.options().is_dry_run) {
    print("dry run: would have created " + counted_indexes(decoded->indexes().size()));
    return ok();
  }
  if (const Status ready = filler.begin(DbIndex{0}); !ready)
    return filler.after_some(ready.error());
  LeftOut refused;
  LeftOut& failed = left_out == nullptr ? refused : *left_out;
  const Result<uint64_t> created =
      write_indexes(filler.site(), {.catalog = *decoded}, filler.options().replaces, failed);
  if (!created) return filler.after_some(created.error());
  if (const Status kept = filler.await_fsync(); !kept) return filler.after_some(kept.error());
  if (*created > 0) print("created " + counted_indexes(*created));
  if (filler.options().verifies) {
    const Status verified = verify_indexes(filler, keys, *decoded, print, failed);
    if (!verified) return filler.after_some(verified.error());
  }
  if (refused.empty()) return ok();
  return Error{Errc::invalid_argument, "the keys are restored, but not all indexes:\n" +
                                           join_strings(refused.lines(), "\n")};
}

Result<bool> has_index_failed(Site& site, const std::string& name) {
  for (const bool asks_primaries : {false, true}) {
    const Result<resp::Value> info = read_index_info(site.owner_of({}), name, asks_primaries);
    if (!info) return info.error();
    if (error_in_index_info(*info).starts_with("OOM")) return true;
    // A transaction would wait for the build.
    if (parse_double(field_of(*info, "percent_indexed").text).value_or(0) < 1) break;
  }
  return false;
}

std::string counted_indexes(uint64_t count) {
  return fmt::format("{} search {}", count, count == 1 ? "index" : "indexes");
}

}  // namespace quoris::tools
