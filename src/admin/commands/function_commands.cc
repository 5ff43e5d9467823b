#include "admin/commands/function_commands.h"

#include <fmt/format.h>

#include <array>

#include "admin/cluster/remote_kill.h"
#include "admin/modules.h"
#include "base/text.h"
#include "base/units.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "config/map_watch.h"
#include "script/shebang.h"
#include "server/exec/node_context.h"
#include "server/exec/scripts/library_payload.h"
#include "server/exec/scripts/script_memory.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

using command::is;
using script::LibrarySet;

struct ListOptions {
  bool with_code = false;
  std::optional<std::string_view> pattern;
};

command::Parsed<ListOptions> parse_list(const NodeContext& context) {
  ListOptions options;
  for (size_t i = 2; i < context.count(); ++i) {
    const std::string_view word = context.argument(i);
    if (!options.with_code && is(word, "WITHCODE")) {
      options.with_code = true;
    } else if (!options.pattern && is(word, "LIBRARYNAME")) {
      if (++i == context.count()) return std::string(errors::kNoLibraryName);
      options.pattern = context.argument(i);
    } else {
      return fmt::format("ERR Unknown argument {}", word);
    }
  }
  return options;
}

void write_function(resp::ReplyWriter& reply, const script::Function& function) {
  reply.map(3);
  reply.bulk("name");
  reply.bulk(function.name);
  reply.bulk("description");
  if (function.description) {
    reply.bulk(*function.description);
  } else {
    reply.null();
  }
  reply.bulk("flags");
  const std::vector<std::string_view> flags = script::names_of_flags(function.flags);
  reply.set(flags.size());
  for (const std::string_view flag : flags) reply.simple(flag);
}

void write_library(resp::ReplyWriter& reply, const script::Library& library, bool with_code) {
  reply.map(with_code ? 4 : 3);
  reply.bulk("library_name");
  reply.bulk(library.name);
  reply.bulk("engine");
  reply.bulk("LUA");
  reply.bulk("functions");
  reply.array(library.functions.size());
  for (const auto& [name, function] : library.functions) write_function(reply, function);
  if (!with_code) return;
  reply.bulk("library_code");
  reply.bulk(library.code);
}

// Returns true if a cluster client repeats here what it has done through another master: the
// library already has this code, or is already deleted if there is no `code`.
bool repeats_change(NodeContext& context, std::string_view name,
                    std::optional<std::string_view> code) {
  Modules& node = context.node();
  if (node.runtime.cluster() == nullptr ||
      node.runtime.client_mode(context.session().port) != ClusterClientMode::slots) {
    return false;
  }
  const LibrarySet& present = node.exec.functions().libraries().all();
  const auto found = present.find(name);
  const bool is_done = found == present.end() ? !code : code == found->second->code;
  return is_done && node.map_watch->functions.take_remote_change(name);
}

// Puts the set in the place of the present one. Then `reply` answers; OK without it.
void change_libraries(NodeContext& context, LibrarySet next,
                      std::function<void(resp::ReplyWriter&)> reply = {}) {
  Modules& node = context.node();
  if (node.runtime.cluster() != nullptr) {
    return node.map_watch->functions.change(context, next, std::move(reply));
  }
  if (const Status kept = node.exec.functions().replace(std::move(next)); !kept) {
    // The REPLICAOF link retries MISCONF, but would skip the command after ERR.
    const char* const code = context.session().policy.is_replayed ? "MISCONF" : "ERR";
    return context.reply().error(
        fmt::format("{} nothing was changed: {}", code, kept.error().message));
  }
  if (reply) return reply(context.reply());
  context.reply().ok();
}

ScriptMemory memory_for_libraries(NodeContext& context) {
  Modules& node = context.node();
  const bool is_replayed = context.session().policy.is_replayed;
  return ScriptMemory(
      {.runtime = node.runtime,
       .storage = node.storage,
       .exec = node.exec,
       .caller = &context.session(),
       .command = context.command().full_name,
       .priority = is_replayed ? MemoryPriority::protected_client : MemoryPriority::client});
}

}  // namespace

void handle_fcall(command::DataContext& context) { context.run_script({.is_function = true}); }

void handle_fcall_ro(command::DataContext& context) {
  context.run_script({.is_function = true, .is_readonly = true});
}

void handle_function_load(NodeContext& context) {
  const size_t last = context.count() - 1;
  bool replaces = false;
  for (size_t i = 2; i < last; ++i) {
    if (!is(context.argument(i), "REPLACE")) {
      return context.reply().error(
          fmt::format("ERR Unknown option given: {}", context.argument(i)));
    }
    replaces = true;
  }
  const std::optional<std::string> library = script::library_name(context.argument(last));
  if (library && repeats_change(context, *library, context.argument(last))) replaces = true;
  Functions& functions = context.node().exec.functions();
  LibrarySet next = functions.libraries().all();
  ScriptMemory memory = memory_for_libraries(context);
  const auto added = functions.add(next, context.argument(last), replaces, &memory);
  if (!added) return context.reply().error(added.error());
  change_libraries(context, std::move(next),
                   [name = (*added)->name](resp::ReplyWriter& reply) { reply.bulk(name); });
}

void handle_function_delete(NodeContext& context) {
  if (repeats_change(context, context.argument(2), std::nullopt)) return context.reply().ok();
  Functions& functions = context.node().exec.functions();
  LibrarySet next = functions.libraries().all();
  const auto found = next.find(context.argument(2));
  if (found == next.end()) return context.reply().error(errors::kNoLibrary);
  next.erase(found);
  change_libraries(context, std::move(next));
}

void handle_function_flush(NodeContext& context) {
  if (context.count() > 3) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "FUNCTION"));
  }
  // Libraries take little memory: both modes free it at once.
  const bool is_mode =
      context.count() == 2 || is(context.argument(2), "SYNC") || is(context.argument(2), "ASYNC");
  if (!is_mode) return context.reply().error(errors::kBadFunctionFlush);
  change_libraries(context, {});
}

void handle_function_list(NodeContext& context) {
  const auto options = parse_list(context);
  if (!options) return context.reply().error(options.error());
  resp::ReplyWriter& reply = context.reply();
  const auto deferred = reply.open();
  size_t count = 0;
  for (const auto& [name, library] : context.node().exec.functions().libraries().all()) {
    if (options->pattern && !glob_match(*options->pattern, name, true)) continue;
    write_library(reply, *library, options->with_code);
    ++count;
  }
  reply.close_array(deferred, count);
}

void handle_function_dump(NodeContext& context) {
  context.reply().bulk(Functions::dump(context.node().exec.functions().libraries().all()));
}

void handle_function_restore(NodeContext& context) {
  if (context.count() > 4) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "FUNCTION"));
  }
  const std::string_view policy = context.count() == 4 ? context.argument(3) : "APPEND";
  const bool flushes = is(policy, "FLUSH");
  const bool replaces = is(policy, "REPLACE");
  if (!flushes && !replaces && !is(policy, "APPEND")) {
    return context.reply().error(errors::kBadRestorePolicy);
  }
  Modules& node = context.node();
  ScriptMemory memory = memory_for_libraries(context);
  if (!context.session().policy.is_preadmitted &&
      !has_memory_for_libraries(context.argument(2), memory)) {
    return context.reply().error(kNoMemoryForCommand);
  }
  Functions& functions = node.exec.functions();
  LibrarySet more;
  std::string error = functions.read(context.argument(2), more, &memory);
  LibrarySet next;
  if (!flushes) next = functions.libraries().all();
  for (const auto& [name, library] : more) {
    if (error.empty() && repeats_change(context, name, library->code)) next.erase(name);
  }
  if (error.empty()) error = script::Libraries::join(next, more, replaces);
  if (!error.empty()) return context.reply().error(error);
  change_libraries(context, std::move(next));
}

void handle_function_kill(NodeContext& context) { kill_script(context, true); }

void handle_function_stats(NodeContext& context) {
  Modules& node = context.node();
  const Scripts::Running* const running = node.exec.scripts().running_function();
  if (node.exec.scripts().is_running() && running == nullptr) {
    return context.reply().error(errors::kBusy);
  }
  resp::ReplyWriter& reply = context.reply();
  reply.map(2);
  reply.bulk("running_script");
  if (running == nullptr) {
    reply.null();
  } else {
    const uint64_t took_ns = node.runtime.env().clock.monotonic_ns() - running->began_ns;
    reply.map(3);
    reply.bulk("name");
    reply.bulk(running->name);
    reply.bulk("command");
    reply.array(running->arguments.size());
    for (const std::string_view argument : running->arguments) reply.bulk(argument);
    reply.bulk("duration_ms");
    reply.integer(static_cast<int64_t>(took_ns / kNsPerMs));
  }
  const script::Libraries* const libraries = node.exec.functions().libraries_if_any();
  reply.bulk("engines");
  reply.map(1);
  reply.bulk("LUA");
  reply.map(2);
  reply.bulk("libraries_count");
  reply.integer(libraries == nullptr ? 0 : static_cast<int64_t>(libraries->all().size()));
  reply.bulk("functions_count");
  reply.integer(libraries == nullptr ? 0 : static_cast<int64_t>(libraries->functions()));
}

void handle_function_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "LOAD [REPLACE] <FUNCTION CODE>",
      "    Load a function library. Its first line gives its name.",
      "DELETE <LIBRARY NAME>",
      "    Delete a library.",
      "LIST [LIBRARYNAME PATTERN] [WITHCODE]",
      "    The libraries and their functions.",
      "STATS",
      "    The running function, and the number of libraries and functions.",
      "KILL",
      "    Kill the running function, if it has written nothing.",
      "    KILL FORCE also kills one that has written, and undoes its writes.",
      "FLUSH [ASYNC|SYNC]",
      "    Delete all libraries.",
      "DUMP",
      "    Serialize all libraries, for RESTORE.",
      "RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
      "    Add the libraries of a payload:",
      "    * FLUSH: delete all existing libraries first.",
      "    * APPEND: fail if one of them already exists (default).",
      "    * REPLACE: overwrite libraries with the same names.",
  });
  command::reply_help(context.reply(), "FUNCTION", kLines);
}

}  // namespace quoris::server
