// Call: the steps that all JSON commands share, from the arguments to the matches of a path.
//
// A method that returns false or nothing has replied with an error, and the handler just returns.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "command/data_context.h"
#include "types/json/commands/draft.h"
#include "types/json/path/matches.h"
#include "types/json/text/builder.h"

namespace quoris::types::json {

class Call {
 public:
  explicit Call(command::DataContext& context)
      : context_(context), budget_(context.breath(), !context.is_replayed(), context.memory()) {}

  // Both look up a key and parse a path, which is the root if there are too few arguments. They
  // fail if the key has another type. The key may be missing.
  [[nodiscard]] bool open_for_read(size_t key_argument = 1, size_t path_argument = 2);
  [[nodiscard]] bool open_for_write(size_t path_argument = 2);

  // The same, but a missing key is an error too.
  [[nodiscard]] bool open_for_update(size_t path_argument = 2) {
    return open_for_write(path_argument) && require_key();
  }

  [[nodiscard]] bool require_key() { return entry_ != nullptr || fail(errors::kNoKey); }

  [[nodiscard]] bool check_type(const store::Entry* entry);
  [[nodiscard]] std::optional<Path> parse_path(std::string_view text);
  [[nodiscard]] bool parse_value(size_t argument, Builder& out);
  [[nodiscard]] std::optional<int64_t> parse_integer(size_t argument, int64_t if_absent = 0);

  // Both require that the key exists. find_for_reply() finds only one value for a legacy path.
  [[nodiscard]] std::optional<Matches> find(Wanted wanted);

  [[nodiscard]] std::optional<Matches> find_for_reply() {
    return find(path_.is_legacy ? Wanted::first_value : Wanted::values);
  }

  // Writes the draft, or replies with its error.
  [[nodiscard]] bool commit(Draft& draft, std::string_view event);

  // Replies with the error, and returns false.
  bool fail(std::string_view error) {
    context_.reply().error(error);
    return false;
  }

  // Returns the value, or replies with the error.
  template <class T>
  [[nodiscard]] std::optional<T> checked(Checked<T> result) {
    if (result) return std::move(*result);
    fail(result.error());
    return std::nullopt;
  }

  [[nodiscard]] command::DataContext& context() { return context_; }

  [[nodiscard]] resp::ReplyWriter& reply() { return context_.reply(); }

  [[nodiscard]] bool is_resp3() { return reply().protocol() == resp::Protocol::resp3; }

  [[nodiscard]] Budget& budget() { return budget_; }

  [[nodiscard]] const store::HashedKey& key() const { return key_; }

  [[nodiscard]] store::Entry* entry() const { return entry_; }

  [[nodiscard]] const Path& path() const { return path_; }

 private:
  [[nodiscard]] bool open(size_t path_argument);

  command::DataContext& context_;
  Budget budget_;
  store::HashedKey key_;
  store::Entry* entry_ = nullptr;
  Path path_;
};

// Returns true if `inner` is `outer` or lies inside it.
[[nodiscard]] bool is_within(Position inner, Position outer);

// Returns the numbers of the matches, from the end of the document to its start, and each value
// before those that enclose it. An edit in this order moves no match that is still to come.
[[nodiscard]] std::vector<uint32_t> order_for_edits(const Matches& matches, Breath& breath);

// Returns the matches that lie inside no other, once each and in the order for edits.
[[nodiscard]] std::vector<Match> outermost(const Matches& matches, Breath& breath);

// Calls visit(number, value, position) for each match in the order for edits, until the draft has
// an error. The value includes the edits that the earlier calls made.
template <class Visit>
void edit_each(const Matches& matches, Draft& draft, Budget& budget, const Visit& visit) {
  constexpr uint64_t kStepsToApplyEdit = 20;
  std::optional<Position> previous;
  for (const uint32_t number : order_for_edits(matches, budget.breath())) {
    const Position position = matches.position(matches.all[number]);
    Value value = matches.all[number].value;
    if (previous && is_within(*previous, position)) {
      value = draft.root().descend(position).value_or(Value());
      budget.spend(kStepsToApplyEdit +
                   (value.has_items() ? 0 : value.packed_size() / kBytesPerStep));
    }
    visit(number, value, position);
    if (budget.is_exceeded()) draft.fail(errors::kTooManySteps);
    if (draft.error()) return;
    previous = position;
  }
}

void reply_number(resp::ReplyWriter& reply, const Number& number);

}  // namespace quoris::types::json
