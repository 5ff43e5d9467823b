#include "server/exec/command_reporter.h"

#include <algorithm>
#include <string>
#include <vector>

#include "cluster/member/member.h"
#include "server/connection/connections.h"
#include "server/connection/monitor_line.h"
#include "server/runtime/caller.h"

namespace quoris::server {

bool is_repeated_part(const Runtime& runtime, const Caller& caller,
                      const command::CommandSpec& spec) {
  if (spec.split != command::Split::all_partitions || !caller.is_in_partition || caller.in_exec() ||
      !caller.databases.empty()) {
    return false;
  }
  const auto& partitions = runtime.cluster()->map().partitions;
  const size_t own = raw(runtime.layout().partition_of(caller.db));
  for (size_t earlier = 0; earlier < std::min(own, partitions.size()); ++earlier) {
    if (partitions[earlier].primary.node == runtime.cluster()->number()) return true;
  }
  return false;
}

namespace {

// A copy of a command and its client, for a report that is held.
struct ReportedCommand {
  ReportedCommand(const Caller& caller, std::span<const std::string_view> words)
      : address(caller.address()), name(caller.name()), arguments(words.begin(), words.end()) {}

  [[nodiscard]] size_t bytes() const {
    size_t sum = address.size() + name.size();
    for (const std::string& argument : arguments) sum += sizeof(std::string) + argument.size();
    return sum;
  }

  [[nodiscard]] std::vector<std::string_view> views() const {
    return {arguments.begin(), arguments.end()};
  }

  std::string address;
  std::string name;
  std::vector<std::string> arguments;
};

}  // namespace

void CommandReporter::report_effect(std::function<void()> effect, size_t bytes) {
  if (held_ == nullptr) return effect();
  held_->add(std::move(effect), bytes);
}

void CommandReporter::report_rejected(uint32_t command) {
  report_effect([this, command] { ++runtime_.stats().commands[command].rejected; }, 0);
}

void CommandReporter::report_error(std::string_view code) {
  if (held_ == nullptr) return runtime_.count_error(code);
  held_->add([this, copy = std::string(code)] { runtime_.count_error(copy); }, code.size());
}

void CommandReporter::report_keys(const command::Command& command,
                                  std::span<const std::string_view> arguments, uint64_t now_ms) {
  runtime_.hot_keys().draw();
  // What a script does with its keys counts, not that they were given to it.
  if (command.spec->group == command::CommandGroup::scripting) return;
  const auto keys = command::find_keys(command, arguments);
  if (!keys) return;
  for (const command::FoundKey& key :
       std::span(*keys).first(std::min(keys->size(), HotKeys::kKeysOfRequest))) {
    report_key(arguments[key.position], command.may_change_data(), now_ms);
  }
}

void CommandReporter::report_key(std::string_view key, bool is_write, uint64_t now_ms) {
  if (held_ == nullptr) return runtime_.hot_keys().note(key, is_write, now_ms);
  // HotKeys needs a time that never goes back, so a held key counts when it is released.
  const auto note = [this, copy = std::string(key), is_write] {
    runtime_.hot_keys().note(copy, is_write, runtime_.env().clock.monotonic_ns() / kNsPerMs);
  };
  held_->add(note, key.size());
}

void CommandReporter::draw_request(const Caller& caller, const command::Command& command,
                                   size_t arguments) {
  if (caller.is_counted_elsewhere) return;
  const bool is_candidate = command.has(command::runs_queue) || command.has(command::movablekeys) ||
                            (command.first_key != command.last_key && arguments > 2);
  report_effect([this, is_candidate] { key_sets_.count(is_candidate); }, 0);
  if (!is_candidate || !key_sets_.draw()) return;
  key_set_ = std::make_unique<KeySet>();
  key_set_->is_splittable = command.spec->split == command::Split::by_key;
}

void CommandReporter::add_to_key_set(const Caller& caller, const command::Command& command,
                                     std::span<const std::string_view> arguments) {
  const command::Split split = command.spec->split;
  if (split != command::Split::none && split != command::Split::by_key)
    key_set_->is_unplaced = true;
  if (key_set_->keys.size() == KeySet::kKeysMax) return;
  const auto keys = command::find_keys(command, arguments);
  if (!keys) return;
  if (keys->empty() && command.spec->group == command::CommandGroup::scripting && !caller.in_exec())
    key_set_->is_unplaced = true;
  for (const command::FoundKey& key :
       std::span(*keys).first(std::min(keys->size(), KeySet::kKeysMax))) {
    key_set_->add(arguments[key.position]);
  }
}

void CommandReporter::report_key_set(const Caller& caller) {
  const std::unique_ptr<KeySet> ended = std::move(key_set_);
  if (caller.is_redirected) return;
  report_effect([this, set = std::move(*ended)] { key_sets_.add(set); }, KeySet::kBytesMax);
}

void CommandReporter::report_to_logs(const FinishedCommand& command,
                                     const CommandLogs::Origin& origin) {
  if (held_ == nullptr) return runtime_.command_logs().note(runtime_.values(), command, origin);
  ReportedCommand copy(origin.caller, origin.shown_arguments);
  const size_t bytes = copy.bytes();
  auto note = [this, copy = std::move(copy), microseconds = command.microseconds,
               reply_bytes = command.reply_bytes, time_us = origin.time_us,
               is_from_script = origin.is_from_script, shortened_from = origin.shortened_from] {
    const ForwardedCaller caller(copy.address, copy.name);
    const std::vector<std::string_view> arguments = copy.views();
    runtime_.command_logs().note(
        runtime_.values(),
        {.arguments = arguments, .microseconds = microseconds, .reply_bytes = reply_bytes},
        {.caller = caller,
         .shown_arguments = arguments,
         .time_us = time_us,
         .is_from_script = is_from_script,
         .shortened_from = shortened_from});
  };
  held_->add(std::move(note), bytes);
}

void CommandReporter::report_to_monitors(const Caller& caller,
                                         std::span<const std::string_view> arguments) {
  if (!connections_.clients().has_monitors()) return;
  const int64_t time_us = runtime_.now_us();
  const DbIndex db = caller.is_in_partition ? runtime_.layout().number_of(caller.db) : caller.db;
  if (held_ == nullptr) {
    return connections_.clients().feed_monitors(
        {.time_us = time_us, .db = db, .address = caller.address(), .arguments = arguments});
  }
  ReportedCommand copy(caller, arguments);
  const size_t bytes = copy.bytes();
  auto feed = [this, copy = std::move(copy), time_us, db] {
    const std::vector<std::string_view> views = copy.views();
    connections_.clients().feed_monitors(
        {.time_us = time_us, .db = db, .address = copy.address, .arguments = views});
  };
  held_->add(std::move(feed), bytes);
}

}  // namespace quoris::server
