// POST /commands: any command, or a pipeline of them.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <utility>

#include "base/text.h"
#include "http/routes.h"
#include "http/values.h"

namespace quoris::http {

namespace {

constexpr size_t kPipelineMax = 10'000;

// Commands whose answers don't fit a request and its response: some go on for ever, others change
// the protocol. One that was renamed ends with its session, or in a timeout.
constexpr auto kRefused = std::to_array<std::string_view>({
    "HELLO",
    "MONITOR",
    "PSUBSCRIBE",
    "PSYNC",
    "PUNSUBSCRIBE",
    "QUIT",
    "REPLCONF",
    "RESET",
    "SSUBSCRIBE",
    "SUBSCRIBE",
    "SUNSUBSCRIBE",
    "SYNC",
    "UNSUBSCRIBE",
});

using Words = std::vector<std::string>;

// CONSISTENCY runs the command behind its level, which may be another one.
std::span<const std::string> without_levels(std::span<const std::string> words) {
  while (words.size() > 2 && equals_ignoring_case(words[0], "CONSISTENCY")) {
    words = words.subspan(2);
  }
  return words;
}

bool is_refused(std::span<const std::string> words) {
  words = without_levels(words);
  const std::string name = to_upper(words[0]);
  if (name == "CLIENT" && words.size() > 1) {
    const std::string part = to_upper(words[1]);
    return part == "REPLY" || part == "TRACKING";
  }
  if (name == "SCRIPT" && words.size() > 1) return to_upper(words[1]) == "DEBUG";
  return std::ranges::find(kRefused, name) != kRefused.end();
}

// What is wrong with them; nothing: they are a command.
std::optional<Response> take_words(const Json& json, Words& words) {
  const auto refuse = [](std::string_view why) { return error_response(400, "ERR", why); };
  if (json.kind != Json::Kind::array || json.items.empty()) {
    return refuse(
        "a command must be an array of its name and arguments: [\"SET\", \"key\", \"value\"]");
  }
  for (const Json& item : json.items) {
    std::optional<std::string> word = bytes_of(item);
    if (!word) return refuse("command arguments must be strings, numbers or {\"base64\": \"...\"}");
    words.push_back(std::move(*word));
  }
  if (!is_refused(words)) return std::nullopt;
  return refuse(
      fmt::format("{} is not available over HTTP: use a Redis connection", to_upper(words[0])));
}

// True for a well-formed call of a script or function that is allowed to write.
bool calls_writing_script(std::span<const std::string> words) {
  words = without_levels(words);
  const std::string name = to_upper(words[0]);
  return (name == "EVAL" || name == "EVALSHA" || name == "FCALL") && words.size() > 2 &&
         parse_int64(words[2]);
}

// True for the errors with which the node refuses to start a script.
bool is_script_refusal(std::string_view error) {
  constexpr auto kPrefixes = std::to_array<std::string_view>(
      {"NOSCRIPT ", "NOAUTH ", "NOPERM ", "RATELIMITED ", "CROSSSLOT ", "ERR unknown command",
       "ERR Error compiling", "ERR Number of keys", "ERR Function not found",
       "ERR Invalid script shebang", "ERR Unknown lua shebang", "ERR Unexpected engine in script",
       "ERR Unexpected flag in script"});
  const bool has_script_position = error.find(" script: ") != std::string_view::npos;
  if (has_script_position) return false;
  return status_of_code(parts_of_error(error).code) >= 500 ||
         std::ranges::any_of(kPrefixes, [error](auto prefix) { return error.starts_with(prefix); });
}

Outcome answer_one(Replies& replies) { return result_response(std::move(replies[0])); }

// A script that fails keeps what it has written, so its error must not be a 4xx or a 503.
Outcome answer_script(Replies& replies) {
  const resp::Value& value = replies[0].value;
  if (value.kind != resp::Value::Kind::error || is_script_refusal(value.text)) {
    return answer_one(replies);
  }
  return json_response(error_json(parts_of_error(value.text)), 500);
}

Outcome answer_all(Replies& replies) {
  JsonBody body;
  for (Reply& reply : replies) {
    body.add_json(&reply == replies.data() ? "[" : ",");
    body.add_result(std::move(reply));
  }
  body.add_json("]");
  return json_response(std::move(body));
}

}  // namespace

Outcome run_commands(Call& call) {
  std::string text;
  call.request.body.copy_to(text);
  const Result<Json> json = parse_json(text);
  if (!json) return error_response(400, "ERR", json.error().message);
  const bool is_pipeline = json->kind == Json::Kind::array && !json->items.empty() &&
                           json->items[0].kind == Json::Kind::array;
  const std::span<const Json> commands =
      is_pipeline ? std::span<const Json>(json->items) : std::span<const Json>(&json.value(), 1);
  if (commands.size() > kPipelineMax) {
    return error_response(413, "ERR", fmt::format("more than {} commands at once", kPipelineMax));
  }
  Ask ask{.then = is_pipeline ? &answer_all : &answer_one, .is_free = true};
  for (const Json& command : commands) {
    Words words;
    if (std::optional<Response> refusal = take_words(command, words)) return std::move(*refusal);
    if (!is_pipeline && calls_writing_script(words)) ask.then = &answer_script;
    ask.commands.begin(words.size());
    for (const std::string& word : words) ask.commands.word(word);
  }
  return ask;
}

}  // namespace quoris::http
