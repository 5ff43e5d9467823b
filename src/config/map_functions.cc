#include "config/map_functions.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/member/member.h"
#include "cluster/topology/function_texts.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "server/exec/scripts/script_memory.h"
#include "view/barrier.h"
#include "view/map_changes.h"
#include "view/node_view.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

using script::LibrarySet;
using topology::ClusterMap;
using topology::Setting;

bool has_same(const LibrarySet& set, const script::Library& library) {
  const auto found = set.find(library.name);
  return found != set.end() && found->second->code == library.code;
}

// Returns the libraries of `set` that are missing from `other` or have different code there.
LibrarySet without(const LibrarySet& set, const LibrarySet& other) {
  LibrarySet left;
  for (const auto& [name, library] : set) {
    if (!has_same(other, *library)) left.emplace(name, library);
  }
  return left;
}

std::vector<std::string> changed_libraries(const LibrarySet& before, const LibrarySet& after) {
  LibrarySet changed = without(before, after);
  changed.merge(without(after, before));
  std::vector<std::string> names;
  names.reserve(changed.size());
  for (const auto& [name, library] : changed) names.push_back(name);
  return names;
}

// Adds steps that remove all library pieces, including those left by an interrupted load.
void forget_pieces(const ClusterMap& map, std::vector<ChangeStep>& steps) {
  for (const Setting& setting : map.settings) {
    if (topology::kFunctionPiece.includes(setting.name))
      steps.push_back(set_to(setting.name, std::nullopt));
  }
}

bool fits(const LibrarySet& set) {
  size_t bytes = 0;
  size_t settings = 0;
  for (const auto& [name, library] : set) {
    bytes += library->code.size();
    settings += topology::function_piece_names(library->code).size() + 1;
  }
  return bytes <= MapFunctions::kBytesMax && settings <= topology::kFunctionSettingsMax;
}

}  // namespace

void MapFunctions::refresh() {
  const ClusterMap& map = cluster_.map();
  if (map.version == seen_ || node_.exec.scripts().is_running()) return;
  seen_ = map.version;
  std::string heads;
  for (const Setting& setting : map.settings) {
    if (topology::kFunctionHead.includes(setting.name))
      heads += setting.name + '=' + setting.value + '\n';
  }
  if (heads == heads_) return;
  heads_ = std::move(heads);
  const LibrarySet& present = node_.exec.functions().libraries().all();
  LibrarySet next;
  ScriptMemory memory({.runtime = node_.runtime,
                       .storage = node_.storage,
                       .exec = node_.exec,
                       .priority = MemoryPriority::protected_client});
  for (const std::string& text : topology::function_texts(map)) {
    const auto known = std::ranges::find_if(
        present, [&text](const auto& each) { return each.second->code == text; });
    if (known != present.end() && script::Libraries::join(next, {*known}, false).empty()) continue;
    const auto added = node_.exec.functions().add(next, text, false, &memory);
    if (added) continue;
    if (added.error() == kNoMemoryForCommand) heads_ = "?";  // the next map tries again
    node_.runtime.log().write(
        LogLevel::warning,
        "cluster: cannot load a function library that another node added: {}. Its functions are "
        "unavailable on this node; check that all nodes run the same release, and have the same "
        "memory",
        added.error());
  }
  // change() takes this node's own changes out again.
  for (std::string& name : changed_libraries(present, next)) {
    std::erase(remote_changes_, name);
    remote_changes_.push_back(std::move(name));
    if (remote_changes_.size() > kRemoteChangesMax) remote_changes_.pop_front();
  }
  node_.exec.functions().libraries().adopt(std::move(next));
}

bool MapFunctions::take_remote_change(std::string_view library) {
  return std::erase(remote_changes_, library) > 0;
}

void MapFunctions::change(ContextOf<NodeView> context, const LibrarySet& next,
                          std::function<void(resp::ReplyWriter&)> reply) {
  if (!cluster_.is_member()) return context.reply().error(errors::kNewcomer);
  if (!context.may_block()) return context.reply().error(errors::kFunctionsNotInMulti);
  if (!fits(next)) return context.reply().error(errors::kFunctionsTooLarge);
  const LibrarySet& present = node_.exec.functions().libraries().all();
  const LibrarySet added = without(next, present);
  std::vector<ChangeStep> steps;
  for (const auto& [name, library] : present) {
    if (!next.contains(name))
      steps.push_back(set_to(topology::function_head_name(name), std::nullopt));
  }
  for (const auto& [name, library] : added) {
    for (Setting& setting : topology::function_settings(name, library->code)) {
      steps.push_back(set_to(std::move(setting.name), std::move(setting.value)));
    }
  }
  for (const auto& [name, library] : without(present, next)) {
    for (std::string& piece : topology::function_piece_names(library->code)) {
      steps.push_back(set_to(std::move(piece), std::nullopt));
    }
  }
  if (next.empty()) forget_pieces(cluster_.map(), steps);
  change_map(
      context, std::move(steps),
      [this, added, own = changed_libraries(present, next),
       reply = std::move(reply)](resp::ReplyWriter& out) {
        for (const std::string& name : own) std::erase(remote_changes_, name);
        if (!without(added, node_.exec.functions().libraries().all()).empty()) {
          return out.error(errors::kFunctionsChanged);
        }
        if (reply) return reply(out);
        out.ok();
      },
      await_members(context));
}

Result<std::vector<Setting>> functions_to_found_with(std::string_view payload) {
  std::vector<Setting> found;
  size_t bytes = 0;
  const std::string error = Functions::read_texts(payload, [&](std::string_view code) {
    const std::optional<std::string> name = script::library_name(code);
    if (!name) return std::string(errors::kNotAFunction);
    bytes += code.size();
    std::ranges::move(topology::function_settings(*name, code), std::back_inserter(found));
    return std::string();
  });
  if (!error.empty()) return Error{Errc::corrupt, fmt::format("they can't be read ({})", error)};
  if (bytes <= MapFunctions::kBytesMax && found.size() <= topology::kFunctionSettingsMax)
    return found;
  return Error{Errc::invalid_argument,
               fmt::format("they have {} bytes in {} pieces, and the limits are {} and {}", bytes,
                           found.size(), MapFunctions::kBytesMax, topology::kFunctionSettingsMax)};
}

}  // namespace quoris::server
