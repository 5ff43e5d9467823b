#include "sim/scenarios/transactions/pipeline.h"

#include <fmt/format.h>

#include <utility>

namespace quoris::sim {

void Pipeline::add(Words command, Handler handler) {
  commands_.push_back(std::move(command));
  handlers_.push_back(std::move(handler));
}

void Pipeline::add_multi(const std::vector<Words>& commands, Handler handler) {
  add({"MULTI"});
  for (const Words& command : commands) add(command);
  add({"EXEC"}, std::move(handler));
}

void Pipeline::add_script(const std::vector<Words>& commands, const Words& keys, uint64_t variant,
                          Handler handler) {
  // In ARGV each command follows the count of its words.
  constexpr std::string_view kSource =
      "local at, results = 1, {} "
      "while at <= #ARGV do "
      "  local last = at + ARGV[at] "
      "  results[#results + 1] = redis.call(unpack(ARGV, at + 1, last)) "
      "  at = last + 1 "
      "end "
      "return results";
  Words eval = eval_of(kSource, variant, keys);
  for (const Words& command : commands) {
    eval.push_back(std::to_string(command.size()));
    eval.insert(eval.end(), command.begin(), command.end());
  }
  add(std::move(eval), std::move(handler));
}

void Pipeline::add_atomic(SimRng& rng, const std::vector<Words>& commands, const Words& keys,
                          Handler handler) {
  if (rng.chance(650)) return add_multi(commands, std::move(handler));
  add_script(commands, rng.chance(700) ? keys : Words(), 0, std::move(handler));
}

void Pipeline::handle(const Replies& replies) const {
  for (size_t i = 0; i < handlers_.size(); ++i) {
    if (handlers_[i]) handlers_[i](replies[i]);
  }
}

Words join_words(Words first, const Words& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

Words eval_of(std::string_view source, uint64_t variant, const Words& keys) {
  return join_words({"EVAL", fmt::format("{} -- {}", source, variant), std::to_string(keys.size())},
                    keys);
}

std::string reply_text(const resp::Value& value) {
  if (value.kind == resp::Value::Kind::null) return "nil";
  if (value.kind == resp::Value::Kind::integer) return std::to_string(value.integer);
  if (value.kind != resp::Value::Kind::array) return value.text;
  Words items;
  for (const resp::Value& item : value.items) items.push_back(reply_text(item));
  return fmt::format("[{}]", fmt::join(items, " "));
}

}  // namespace quoris::sim
