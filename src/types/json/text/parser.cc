// The slow path of parsing, through nlohmann's SAX interface, and the wording of errors.
#include "types/json/text/parser.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <nlohmann/json.hpp>

#include "types/json/errors.h"

namespace quoris::types::json {

namespace {

// Tells how far the parser has read, and lets others run during a long text.
struct TextIterator {
  // NOLINTBEGIN(readability-identifier-naming): the names that std::iterator_traits reads
  using iterator_category = std::input_iterator_tag;
  using value_type = char;
  using difference_type = ptrdiff_t;
  using pointer = const char*;
  using reference = char;
  // NOLINTEND(readability-identifier-naming)

  std::string_view* rest = nullptr;  // null at the end
  Breath* breath = nullptr;
  bool is_in_string = false;
  bool is_escaped = false;

  char operator*() const {
    const char next = rest->front();
    // nlohmann takes a zero byte for the end of the text. Any other control character is an error.
    if (next == '\0') return '\1';
    // Its error message quotes all white space since the last number or string, and takes a call
    // of snprintf and eight bytes for each control character.
    return !is_in_string && (next == '\n' || next == '\r' || next == '\t') ? ' ' : next;
  }

  TextIterator& operator++() {
    constexpr size_t kBytesOfUnit = 8;
    if (rest->front() == '"' && !is_escaped) is_in_string = !is_in_string;
    is_escaped = rest->front() == '\\' && !is_escaped;
    rest->remove_prefix(1);
    if (rest->size() % kBytesOfUnit == 0) breath->work();
    return *this;
  }

  // It is only ever compared with the end.
  bool operator==(const TextIterator& /*end*/) const { return rest->empty(); }
};

// Translates nlohmann's message into the words of serde_json, the parser of RedisJSON.
std::string_view reason_of(std::string_view message, bool is_at_end) {
  struct Wording {
    std::string_view part;
    std::string_view reason;
    std::string_view reason_at_end = {};
  };

  constexpr auto kWordings = std::to_array<Wording>({
      {"number overflow", "number out of range"},
      {"expected end of input", "trailing characters"},
      {"missing closing quote", "EOF while parsing a string"},
      {"control character", "control character (\\u0000-\\u001F) found while parsing a string"},
      {"ill-formed UTF-8", errors::kNotUtf8, "EOF while parsing a string"},
      {"surrogate", "lone leading surrogate in hex escape", "EOF while parsing a string"},
      {"invalid string", "invalid escape", "EOF while parsing a string"},
      {"parsing object key", "key must be a string", "EOF while parsing an object"},
      {"parsing object separator", "expected `:`", "EOF while parsing an object"},
      {"parsing object", "expected `,` or `}`", "EOF while parsing an object"},
      {"parsing array", "expected `,` or `]`", "EOF while parsing a list"},
      {"invalid number", "invalid number", "EOF while parsing a value"},
  });
  for (const Wording& wording : kWordings) {
    if (message.find(wording.part) == std::string_view::npos) continue;
    return is_at_end && !wording.reason_at_end.empty() ? wording.reason_at_end : wording.reason;
  }
  return is_at_end ? "EOF while parsing a value" : "expected value";
}

// Returns how far the parser has read beyond the first character of a token that it did not expect.
size_t rest_of_token(std::string_view message, std::string_view token) {
  const auto is = [message](const std::string& kind) {
    return message.find("unexpected " + kind + " literal") != std::string_view::npos;
  };
  if (is("number") || is("string")) return token.size() - 1;
  if (is("false")) return 4;
  return is("true") || is("null") ? 3 : 0;
}

// `read` is the text up to and including the character at fault.
std::string with_position(std::string error, std::string_view read) {
  const size_t line = 1 + static_cast<size_t>(std::ranges::count(read, '\n'));
  const size_t column = read.size() - (line == 1 ? 0 : read.rfind('\n') + 1);
  return error.append(" at line " + std::to_string(line) + " column " + std::to_string(column));
}

class Events {
 public:
  Events(std::string_view text, const std::string_view& rest, Builder& out)
      : text_(text), rest_(rest), out_(out) {}

  [[nodiscard]] const std::string& error() const { return error_; }

  bool null() { return out_.null(), check_size(); }

  bool boolean(bool value) { return out_.boolean(value), check_size(); }

  // nlohmann calls this only for a number with a minus sign.
  bool number_integer(int64_t value) {
    return out_.number(value == 0 ? Number(-0.0) : Number(value)), check_size();
  }

  bool number_unsigned(uint64_t value) { return out_.unsigned_number(value), check_size(); }

  bool number_float(double value, const std::string& /*text*/) {
    return out_.number(value), check_size();
  }

  bool string(const std::string& text) { return out_.string(text), check_size(); }

  bool key(const std::string& name) { return string(name); }

  static bool binary(const nlohmann::json::binary_t& /*bytes*/) { return false; }

  bool start_array(size_t /*size*/) {
    if (out_.open()) return true;
    error_ = with_position(errors::kTooDeep, text_.substr(0, text_.size() - rest_.size()));
    return false;
  }

  bool start_object(size_t size) { return start_array(size); }

  bool end_array() { return out_.close(Kind::array), check_size(); }

  bool end_object() { return out_.close(Kind::object), check_size(); }

  bool parse_error(size_t read, const std::string& token, const std::exception& error) {
    // The message quotes the text between these two, which must not be taken for its own words.
    std::string message = error.what();
    if (const size_t quote = message.find("; last read: '"); quote != std::string::npos) {
      const bool expects_end = message.ends_with("expected end of input");
      message.replace(quote, std::string::npos, expects_end ? "; expected end of input" : "");
    }
    if (message.find("unexpected end of input") != std::string::npos) {
      message.erase(message.find("unexpected end of input"));
    }
    read -= rest_of_token(message, token);
    error_ = with_position("ERR " + std::string(reason_of(message, read > text_.size())),
                           text_.substr(0, read));
    return false;
  }

 private:
  bool check_size() {
    if (out_.is_too_large()) error_ = errors::kTooLarge;
    return error_.empty();
  }

  std::string_view text_;
  const std::string_view& rest_;
  Builder& out_;
  std::string error_;
};

// RedisJSON reads -0 as a double, but simdjson drops the sign. This may also find it in a string.
bool may_have_minus_zero(std::string_view text) {
  const auto is_separator = [text](size_t at) {
    return at >= text.size() ||
           std::string_view("[]},: \t\r\n").find(text[at]) != std::string_view::npos;
  };
  for (size_t at = text.find("-0"); at != std::string_view::npos; at = text.find("-0", at + 2)) {
    if ((at == 0 || is_separator(at - 1)) && is_separator(at + 2)) return true;
  }
  return false;
}

}  // namespace

std::optional<std::string> parse_json(std::string_view text, Builder& out, Breath& breath,
                                      MemoryGuard* memory) {
  // The working memory of each parser with its builder, as a multiple of the text.
  constexpr uint64_t kQuickGrowth = 18;
  constexpr uint64_t kSlowGrowth = 5;
  constexpr size_t kQuickBytesOfUnit = 64;
  out.clear();
  breath.work(text.size() / kQuickBytesOfUnit);
  const bool may_be_quick = !may_have_minus_zero(text) &&
                            (memory == nullptr || text.size() <= MemoryNeed::kUncheckedMax ||
                             memory->has_room(kQuickGrowth * text.size()));
  if (may_be_quick && parse_json_quickly(text, out)) return std::nullopt;
  if (!make_room(memory, {.allocated = kSlowGrowth * text.size()})) return kNoMemoryForCommand;
  out.clear();
  // nlohmann would skip a byte order mark.
  if (text.starts_with('\xEF')) return with_position("ERR expected value", text.substr(0, 1));
  std::string_view rest = text;
  Events events(text, rest, out);
  const TextIterator begin{.rest = &rest, .breath = &breath};
  if (nlohmann::json::sax_parse(begin, TextIterator(), &events)) return std::nullopt;
  return events.error();
}

}  // namespace quoris::types::json
