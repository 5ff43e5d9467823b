// GET, PUT and DELETE of /keys/{key} and of a path in a JSON document, and the list of keys.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>
#include <utility>

#include "base/text.h"
#include "http/encodings.h"
#include "http/media_type.h"
#include "http/routes.h"
#include "http/values.h"
#include "types/type_module.h"

namespace quoris::http {

namespace {

using resp::Value;
using Kind = Value::Kind;

constexpr auto kLevels = std::to_array<std::string_view>({"any", "one", "quorum", "all", "strong"});

// A century: what is longer is a mistake.
constexpr double kTtlMaxS = 100.0 * 366 * 86400;

Response missing_key() { return error_response(404, "NOTFOUND", "there is no such key"); }

Response bad_request(std::string_view message) { return error_response(400, "ERR", message); }

bool is_error(const Reply& reply) { return reply.value.kind == Kind::error; }

// What a request may say of a key beside its value. A member of the body counts before the query.
struct KeyOptions {
  std::string level{};   // empty: the node's own
  std::string ttl_ms{};  // empty: none
  std::string error{};
};

KeyOptions options_of(std::string_view level, std::string_view ttl_s) {
  KeyOptions options{.level = to_lower(level)};
  if (!level.empty() && std::ranges::find(kLevels, options.level) == kLevels.end()) {
    options.error = "consistency must be any, one, quorum, all or strong";
  }
  if (ttl_s.empty()) return options;
  const std::optional<double> seconds = parse_double(ttl_s);
  if (!seconds || !(*seconds >= 0.001) || *seconds > kTtlMaxS) {
    options.error = "ttl must be a positive number of seconds";
  } else {
    options.ttl_ms = fmt::format("{}", static_cast<int64_t>(std::llround(*seconds * 1000)));
  }
  return options;
}

std::string level_of(const Call& call) {
  return query_parameter(call.query, "consistency").value_or("");
}

std::string ttl_of(const Call& call) {
  const std::string ttl = query_parameter(call.query, "ttl").value_or("");
  return ttl.empty() ? std::string(call.request.header("ttl")) : ttl;
}

// Finds what level_of() and ttl_of() would pass over: empty options, and TTLs that disagree.
std::optional<std::string> check_options(const Call& call) {
  for (const std::string_view name : {"ttl", "consistency", "path"}) {
    const std::optional<std::string> value = query_parameter(call.query, name);
    if (value && value->empty()) return fmt::format("the parameter '{}' is empty", name);
  }
  if (call.request.method != "PUT") return std::nullopt;
  for (const Header& header : call.request.headers) {
    if (header.name != "ttl") continue;
    if (header.value.empty()) return "the header 'TTL' is empty";
    if (parse_double(header.value) == parse_double(ttl_of(call))) continue;
    return query_parameter(call.query, "ttl")
               ? "the header 'TTL' conflicts with the parameter 'ttl'"
               : "the header 'TTL' is given twice";
  }
  return std::nullopt;
}

// Seconds that are left, of PTTL's answer, rounded up. Nothing: the key stays, or nobody knows.
std::optional<int64_t> seconds_left(const Reply& reply) {
  if (reply.value.kind != Kind::integer || reply.value.integer < 0) return std::nullopt;
  return (reply.value.integer + 999) / 1000;
}

std::string ttl_header(std::optional<int64_t> seconds) {
  return seconds ? fmt::format("TTL: {}\r\n", *seconds) : "";
}

// --- reading ------------------------------------------------------------------------------------

struct Reading {
  std::string key;
  std::string level;
  bool wants_json = false;
};

// The JSON around a value.
std::string envelope_start(std::string_view type) {
  return fmt::format(R"({{"type":"{}","value":)", type);
}

std::string envelope_end(std::optional<int64_t> ttl) {
  return ttl ? fmt::format(R"(,"ttl":{}}})", *ttl) : "}";
}

Response shown_value(std::string_view type, Reply&& reply, std::optional<int64_t> ttl) {
  JsonBody body;
  body.add_json(envelope_start(type));
  body.add_value(std::move(reply));
  body.add_json(envelope_end(ttl));
  Response response = json_response(std::move(body));
  response.headers = ttl_header(ttl);
  return response;
}

struct Reader {
  std::string_view type;
  types::HttpRead read;
};

constexpr auto kBuiltInReaders = std::to_array<Reader>({
    {"hash", {"HGETALL"}},
    {"list", {"LRANGE", {"0", "-1"}}},
    {"set", {"SMEMBERS"}},
    {"zset", {"ZRANGE", {"0", "-1", "WITHSCORES"}}},
});

// Returns nothing for a key that is gone, or has become a string since GET refused it.
std::optional<Reader> find_reader(std::string_view type) {
  for (const types::TypeModule* const each : types::all_types()) {
    if (each->info.name == type) return Reader{each->info.name, each->http};
  }
  const auto* const found = std::ranges::find(kBuiltInReaders, type, &Reader::type);
  return found == kBuiltInReaders.end() ? std::nullopt : std::optional(*found);
}

Response shown_json_text(std::string_view type, Reply& reply, std::optional<int64_t> ttl) {
  if (!reply.is_bytes) return missing_key();
  Response response{.headers = ttl_header(ttl)};
  response.body.append(envelope_start(type));
  response.body.splice(std::move(reply.bytes));
  response.body.append(envelope_end(ttl));
  return response;
}

Outcome read_by_type(const Reading& reading, std::string_view type) {
  const std::optional<Reader> reader = find_reader(type);
  if (!reader) return missing_key();
  const types::HttpRead& read = reader->read;
  Ask ask{.commands = Commands(reading.level), .first_as_bytes = read.is_json_text};
  const auto count = std::ranges::count_if(read.arguments, [](auto word) { return !word.empty(); });
  ask.commands.begin(2 + static_cast<size_t>(count));
  ask.commands.word(read.command);
  ask.commands.word(reading.key);
  for (const std::string_view word : read.arguments) {
    if (!word.empty()) ask.commands.word(word);
  }
  ask.commands.add({"PTTL", reading.key});
  ask.then = [reader = *reader](Replies& replies) -> Outcome {
    if (is_error(replies[0])) return error_response(replies[0].value.text);
    const std::optional<int64_t> ttl = seconds_left(replies[1]);
    if (reader.read.is_json_text) return shown_json_text(reader.type, replies[0], ttl);
    return shown_value(reader.type, std::move(replies[0]), ttl);
  };
  return ask;
}

Outcome ask_for_type(const Reading& reading) {
  Ask ask{.commands = Commands(reading.level)};
  ask.commands.add({"TYPE", reading.key});
  ask.then = [reading](Replies& replies) -> Outcome {
    if (is_error(replies[0])) return error_response(replies[0].value.text);
    return read_by_type(reading, replies[0].value.text);
  };
  return ask;
}

Outcome string_read(const Reading& reading, Replies& replies) {
  Reply& reply = replies[0];
  const std::optional<int64_t> ttl = seconds_left(replies[1]);
  if (reply.is_bytes) {
    return Response{.type = kBytesType, .headers = ttl_header(ttl), .body = std::move(reply.bytes)};
  }
  if (reply.value.kind == Kind::null) return missing_key();
  if (!is_error(reply)) return shown_value("string", std::move(reply), ttl);
  if (reply.value.text.starts_with("WRONGTYPE")) return ask_for_type(reading);
  return error_response(reply.value.text);
}

Outcome explain_key(const std::string& key) { return ask_result({"EXPLAIN", key}); }

// --- writing ------------------------------------------------------------------------------------

struct Writing {
  ByteChain value{};
  KeyOptions options{};
};

Result<Json> json_of_body(const Request& request) {
  std::string text;
  request.body.copy_to(text);
  return parse_json(text);
}

Writing writing_of_json(const Call& call) {
  Writing writing;
  const Result<Json> json = json_of_body(call.request);
  if (!json) {
    writing.options.error = json.error().message;
    return writing;
  }
  constexpr std::string_view kAdvice =
      ". To store JSON as it is, send it with another Content-Type, such as text/plain; to store "
      "it as a document, add ?path=$";
  if (const auto error = check_fields(*json, {"value", "ttl", "consistency"})) {
    writing.options.error = *error + std::string(kAdvice);
    return writing;
  }
  const Json* const value = json->find("value");
  const std::optional<std::string> bytes = value == nullptr ? std::nullopt : bytes_of(*value);
  if (!bytes) {
    writing.options.error =
        "the body needs a \"value\" that is a string or a number" + std::string(kAdvice);
    return writing;
  }
  writing.value.append(*bytes);
  // A field that is empty or of another JSON type gets a text that options_of() refuses.
  const auto field = [&](std::string_view name, const std::string& fallback) -> std::string {
    const Json* const found = json->find(name);
    if (found == nullptr || found->kind == Json::Kind::null) return fallback;
    const bool is_scalar = found->kind == Json::Kind::text || found->kind == Json::Kind::number;
    return is_scalar && !found->text.empty() ? found->text : "?";
  };
  writing.options = options_of(field("consistency", level_of(call)), field("ttl", ttl_of(call)));
  return writing;
}

// The option of SET for "If-None-Match: *" (NX) or "If-Match: *" (XX); empty without a condition.
// Nothing: the condition is not supported, as keys have no entity tags.
std::optional<std::string_view> condition_of(const Request& request) {
  std::string_view condition;
  for (const Header& header : request.headers) {
    if (header.name != "if-match" && header.name != "if-none-match") continue;
    if (header.value != "*" || !condition.empty()) return std::nullopt;
    condition = header.name == "if-match" ? "XX" : "NX";
  }
  return condition;
}

Response unsupported_condition() {
  return bad_request("only one of If-Match and If-None-Match may be given, with the value *");
}

Response failed_condition(std::string_view condition) {
  return error_response(412, "PRECONDITION",
                        condition == "NX" ? "the key exists" : "there is no such key");
}

// --- paths in JSON documents --------------------------------------------------------------------

Response missing_path(int status = 404, std::string_view code = "NOTFOUND") {
  return error_response(status, code, "there is no such key or path");
}

// The JSON commands have no error codes for these cases.
Response path_error(std::string_view error) {
  if (error == "Existing key has wrong Redis type") {
    return error_response(409, "WRONGTYPE", "the key is not a JSON document");
  }
  const bool is_missing = error.starts_with("ERR new objects must be created") ||
                          error.starts_with("ERR array index out of range") ||
                          (error.starts_with("ERR Path '") && error.ends_with("' does not exist"));
  return is_missing ? missing_path() : error_response(error);
}

Outcome read_path(const Call& call, const std::string& level, std::string path) {
  // JSON.GET would take a bare name such as "space" for an option. ".space" is the same path.
  if (std::ranges::all_of(to_lower(path), [](char c) { return c >= 'a' && c <= 'z'; })) {
    path.insert(0, ".");
  }
  Ask ask{.commands = Commands(level), .first_as_bytes = true};
  ask.commands.add({"JSON.GET", call.rest, path});
  ask.commands.add({"PTTL", call.rest});
  ask.then = [](Replies& replies) -> Outcome {
    if (is_error(replies[0])) return path_error(replies[0].value.text);
    if (!replies[0].is_bytes) return missing_key();
    return Response{.headers = ttl_header(seconds_left(replies[1])),
                    .body = std::move(replies[0].bytes)};
  };
  return ask;
}

Outcome write_path(Call& call, const std::string& path) {
  const KeyOptions options = options_of(level_of(call), ttl_of(call));
  if (!options.error.empty()) return bad_request(options.error);
  if (!options.ttl_ms.empty()) return bad_request("a PUT with a path cannot change the TTL");
  const std::optional<std::string_view> condition = condition_of(call.request);
  if (!condition) return unsupported_condition();
  Ask ask{.commands = Commands(options.level)};
  ask.commands.begin(condition->empty() ? 4 : 5);
  ask.commands.word("JSON.SET");
  ask.commands.word(call.rest);
  ask.commands.word(path);
  // Some editors begin a file with a byte order mark, which JSON.SET refuses.
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  std::vector<std::string_view> pieces;
  call.request.body.pieces(pieces, kMark.size());
  std::string start;
  for (const std::string_view piece : pieces) start += piece.substr(0, kMark.size());
  if (start.starts_with(kMark)) call.request.body.consume(kMark.size());
  ask.commands.word(std::move(call.request.body));
  if (!condition->empty()) ask.commands.word(*condition);
  ask.then = [has_condition = !condition->empty()](Replies& replies) -> Outcome {
    if (is_error(replies[0])) return path_error(replies[0].value.text);
    if (replies[0].value.kind != Kind::null) return Response{.status = 204};
    if (!has_condition) return missing_path();
    return error_response(412, "PRECONDITION", "the condition fails, or the path has no parent");
  };
  return ask;
}

Outcome remove_path(const Call& call, const std::string& level, const std::string& path,
                    std::string_view condition) {
  if (condition == "NX") return bad_request("a DELETE with a path does not take If-None-Match");
  Ask ask{.commands = Commands(level)};
  ask.commands.add({"JSON.DEL", call.rest, path});
  ask.then = [condition](Replies& replies) -> Outcome {
    if (is_error(replies[0])) return path_error(replies[0].value.text);
    if (replies[0].value.integer != 0) return Response{.status = 204};
    return condition.empty() ? missing_path() : missing_path(412, "PRECONDITION");
  };
  return ask;
}

}  // namespace

Outcome read_key(Call& call) {
  if (const auto error = check_options(call)) return bad_request(*error);
  const std::string explain = query_parameter(call.query, "explain").value_or("0");
  if (explain != "0" && explain != "false") return explain_key(call.rest);
  KeyOptions options = options_of(level_of(call), "");
  if (!options.error.empty()) return bad_request(options.error);
  if (const auto path = query_parameter(call.query, "path")) {
    return read_path(call, options.level, *path);
  }
  Reading reading{.key = std::move(call.rest),
                  .level = std::move(options.level),
                  .wants_json = accepts_json(call.request)};
  Ask ask{.commands = Commands(reading.level), .first_as_bytes = !reading.wants_json};
  ask.commands.add({"GET", reading.key});
  ask.commands.add({"PTTL", reading.key});
  ask.then = [reading](Replies& replies) { return string_read(reading, replies); };
  return ask;
}

Outcome write_key(Call& call) {
  if (const auto error = check_options(call)) return bad_request(*error);
  if (!call.request.header("content-range").empty()) {
    return bad_request("Content-Range is not supported: PUT replaces the whole value");
  }
  if (const auto path = query_parameter(call.query, "path")) return write_path(call, *path);
  Writing writing;
  if (has_json_body(call.request)) {
    writing = writing_of_json(call);
  } else {
    writing = {.value = std::move(call.request.body),
               .options = options_of(level_of(call), ttl_of(call))};
  }
  if (!writing.options.error.empty()) return bad_request(writing.options.error);
  const std::optional<std::string_view> condition = condition_of(call.request);
  if (!condition) return unsupported_condition();
  const std::string& ttl_ms = writing.options.ttl_ms;
  Ask ask{.commands = Commands(writing.options.level)};
  ask.commands.begin(3 + (ttl_ms.empty() ? 0U : 2U) + (condition->empty() ? 0U : 1U));
  ask.commands.word("SET");
  ask.commands.word(call.rest);
  ask.commands.word(std::move(writing.value));
  if (!ttl_ms.empty()) {
    ask.commands.word("PX");
    ask.commands.word(ttl_ms);
  }
  if (!condition->empty()) ask.commands.word(*condition);
  ask.then = [condition = *condition](Replies& replies) -> Outcome {
    if (is_error(replies[0])) return error_response(replies[0].value.text);
    if (replies[0].value.kind != Kind::null) return Response{.status = 204};
    return failed_condition(condition);
  };
  return ask;
}

Outcome remove_key(Call& call) {
  if (const auto error = check_options(call)) return bad_request(*error);
  const KeyOptions options = options_of(level_of(call), "");
  if (!options.error.empty()) return bad_request(options.error);
  if (has_json_body(call.request)) {
    const Result<Json> json = json_of_body(call.request);
    const std::optional<std::string> error = json ? check_fields(*json, {}) : std::nullopt;
    if (error) return bad_request(*error);
  }
  const std::optional<std::string_view> condition = condition_of(call.request);
  if (!condition) return unsupported_condition();
  if (const auto path = query_parameter(call.query, "path")) {
    return remove_path(call, options.level, *path, *condition);
  }
  Ask ask{.commands = Commands(options.level)};
  // "If-None-Match: *" holds only if there is nothing to delete.
  ask.commands.add({*condition == "NX" ? "EXISTS" : "DEL", call.rest});
  ask.then = [condition = *condition](Replies& replies) -> Outcome {
    if (is_error(replies[0])) return error_response(replies[0].value.text);
    const bool existed = replies[0].value.integer != 0;
    if (condition == (existed ? "NX" : "XX")) return failed_condition(condition);
    return existed ? Response{.status = 204} : missing_key();
  };
  return ask;
}

Outcome list_keys(Call& call) {
  // Paths can't carry every key: browsers take "." and ".." for directories.
  const std::optional<std::string> explained = query_parameter(call.query, "explain");
  if (explained) return explain_key(*explained);
  const std::string cursor = query_parameter(call.query, "cursor").value_or("0");
  std::vector<std::pair<std::string_view, std::string>> options;
  for (const std::string_view name : {"match", "count", "type"}) {
    std::optional<std::string> value = query_parameter(call.query, name);
    if (value) options.emplace_back(name, std::move(*value));
  }
  Ask ask;
  ask.commands.begin(2 + 2 * options.size());
  ask.commands.word("SCAN");
  ask.commands.word(cursor);
  for (const auto& [name, value] : options) {
    ask.commands.word(name);
    ask.commands.word(value);
  }
  ask.then = [](Replies& replies) -> Outcome {
    static constexpr auto kNames = std::to_array<std::string_view>({"cursor", "keys"});
    if (is_error(replies[0])) return error_response(replies[0].value.text);
    JsonBody body;
    body.add_value(std::move(replies[0]), kNames);
    return json_response(std::move(body));
  };
  return ask;
}

}  // namespace quoris::http
