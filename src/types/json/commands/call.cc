#include "types/json/commands/call.h"

#include <algorithm>
#include <numeric>

#include "base/text.h"
#include "store/render/scopes.h"
#include "types/json/text/parser.h"

namespace quoris::types::json {

bool Call::open_for_read(size_t key_argument, size_t path_argument) {
  key_ = context_.key(key_argument);
  entry_ = context_.find_for_read(key_);
  return open(path_argument);
}

bool Call::open_for_write(size_t path_argument) {
  key_ = context_.key(1);
  entry_ = context_.find_for_write(key_);
  return open(path_argument);
}

bool Call::open(size_t path_argument) {
  if (!check_type(entry_)) return false;
  auto path = parse_path(path_argument < context_.count() ? context_.argument(path_argument) : ".");
  if (path) path_ = std::move(*path);
  return path.has_value();
}

bool Call::check_type(const store::Entry* entry) {
  return entry == nullptr || entry->type() == store::Type::json || fail(errors::kWrongType);
}

std::optional<Path> Call::parse_path(std::string_view text) {
  return checked(json::parse_path(text, budget_));
}

bool Call::parse_value(size_t argument, Builder& out) {
  const auto error =
      parse_json(context_.argument(argument), out, context_.breath(), context_.memory());
  return !error || fail(*error);
}

std::optional<int64_t> Call::parse_integer(size_t argument, int64_t if_absent) {
  if (argument >= context_.count()) return if_absent;
  const std::optional<int64_t> integer = parse_int64(context_.argument(argument));
  if (!integer) fail(errors::kNotInteger);
  return integer;
}

std::optional<Matches> Call::find(Wanted wanted) {
  return checked(find_matches(root_of(*entry_), path_.segments, wanted, budget_));
}

bool Call::commit(Draft& draft, std::string_view event) {
  if (!draft.finish()) return fail(draft.error().value_or(""));
  if (!context_.require_growth(draft.growth()) || !context_.require_memory(draft.memory_need()))
    return false;
  store::Substitution substitution(context_.writer());
  draft.commit(context_.writer(), key_, event);
  // The event is the command's own name, which rename-command does not change.
  if (CommandSink* const out = substitution.finish()) {
    out->command({to_upper(event)}, context_.arguments().subspan(1));
  }
  return true;
}

bool is_within(Position inner, Position outer) {
  return inner.size() >= outer.size() && std::ranges::equal(inner.first(outer.size()), outer);
}

std::vector<uint32_t> order_for_edits(const Matches& matches, Breath& breath) {
  std::vector<uint32_t> order(matches.all.size());
  std::iota(order.rbegin(), order.rend(), 0);
  // Equal matches keep their order, so that each sees the result of the one before.
  const auto is_first = [&](uint32_t a, uint32_t b) {
    breath.work();
    const Position left = matches.position(matches.all[a]);
    const Position right = matches.position(matches.all[b]);
    if (std::ranges::equal(left, right)) return a < b;
    return std::ranges::lexicographical_compare(right, left);
  };
  if (!std::ranges::is_sorted(order, is_first)) std::ranges::sort(order, is_first);
  return order;
}

std::vector<Match> outermost(const Matches& matches, Breath& breath) {
  std::vector<Match> kept;
  for (const uint32_t number : order_for_edits(matches, breath)) {
    const Position position = matches.position(matches.all[number]);
    while (!kept.empty() && is_within(matches.position(kept.back()), position)) kept.pop_back();
    kept.push_back(matches.all[number]);
  }
  return kept;
}

// RESP has no integers beyond the range of int64_t.
void reply_number(resp::ReplyWriter& reply, const Number& number) {
  if (const auto* integer = std::get_if<int64_t>(&number)) return reply.integer(*integer);
  reply.number(as_double(number));
}

}  // namespace quoris::types::json
