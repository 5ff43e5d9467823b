// What the tests of data handlers share: a store with a clock that the test moves, and commands
// given as lines, run through the rows as the dispatcher runs them, with their replies as text.
#pragma once

#include <array>
#include <catch2/catch.hpp>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "command/data_context.h"
#include "command/errors.h"
#include "command/table.h"
#include "tests/store/test_rng.h"

namespace quoris::command::testing {

using store::testing::TestRng;

inline const CommandTable& data_command_table() {
  static const CommandTable table{data_command_families()};
  return table;
}

class Bench : Breather {
 public:
  static constexpr int64_t kStartMs = 1'800'000'000'000;
  static constexpr size_t kDatabases = 16;

  explicit Bench(store::MutationSink* sink = nullptr, uint64_t seed = 1)
      : store(kDatabases, HashSecret{7}, NodeNumber{0}), rng(seed), sink_(sink) {}

  // The reply's bytes with each line end as one space, the last one left out:
  // "*2 $1 a $-1". `line` is split as redis-cli splits it.
  std::string operator()(std::string_view line) {
    const auto words = split_arguments(line);
    REQUIRE(words.has_value());
    return run(*words);
  }

  std::string run(const std::vector<std::string>& words) {
    const std::vector<std::string_view> arguments(words.begin(), words.end());
    ByteChain out;
    resp::ReplyWriter reply(out, protocol);
    store::Writer writer(store, db, stats, rng, now_ms, {.sink = sink_, .events = events},
                         is_follower ? store::ExpiredKeys::keep : store::ExpiredKeys::remove);
    DataContext context({.writer = writer,
                         .reply = reply,
                         .rng = rng,
                         .settings = settings,
                         .breather = this,
                         .blocker = blocker,
                         .no_touch = false,
                         .is_replayed = is_follower},
                        arguments);
    dispatch(context);
    return text_of(out);
  }

  store::Store store;
  store::KeyspaceStats stats;
  TestRng rng;
  DataSettings settings;
  DbIndex db{0};
  int64_t now_ms = kStartMs;
  resp::Protocol protocol = resp::Protocol::resp2;
  uint64_t breaths = 0;
  store::KeyspaceEvents* events = nullptr;
  Blocker* blocker = nullptr;
  bool is_follower = false;

 private:
  void breathe() override { ++breaths; }

  static void dispatch(DataContext& context) {
    const Command* command = data_command_table().find(context.argument(0));
    if (command == nullptr) FAIL("unknown command " << context.argument(0));
    if (command->is_container()) {
      REQUIRE(context.count() > 1);
      command = data_command_table().find_subcommand(*command, context.argument(1));
      REQUIRE(command != nullptr);
    }
    const int arity = command->spec->arity;
    const auto count = static_cast<int>(context.count());
    if (arity > 0 ? count != arity : count < -arity) {
      return context.reply().error(errors::wrong_arity(command->full_name));
    }
    if (command->spec->handler == nullptr) FAIL("no handler for " << command->full_name);
    command->spec->handler(context);
  }

  static std::string text_of(const ByteChain& out) {
    std::vector<std::string_view> pieces;
    out.pieces(pieces, 1'000'000);
    std::string bytes;
    for (const std::string_view piece : pieces) bytes += piece;
    std::string text;
    text.reserve(bytes.size());
    size_t from = 0;
    for (size_t end = bytes.find("\r\n"); end != std::string::npos;
         end = bytes.find("\r\n", from)) {
      text.append(bytes, from, end - from) += ' ';
      from = end + 2;
    }
    text.append(bytes, from);
    if (!text.empty()) text.pop_back();
    return text;
  }

  store::MutationSink* sink_;
};

}  // namespace quoris::command::testing
