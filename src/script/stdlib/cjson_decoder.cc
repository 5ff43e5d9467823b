// cjson.decode.
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <optional>

#include "base/text.h"
#include "script/budget.h"
#include "script/stdlib/cjson.h"

namespace quoris::script {

namespace {

struct JsonToken {
  enum Kind : uint8_t {
    end,
    object_begin,
    object_end,
    array_begin,
    array_end,
    colon,
    comma,
    string,
    number,
    boolean,
    null,
    error
  };

  Kind kind = end;
  const char* name = "";  // in error messages; for an error token, what is wrong
  size_t offset = 0;
  std::string_view text = {};  // of a string; valid until the next token
  lua_Number value = 0;        // of a number or a boolean
};

// A zero byte ends the input, as it does in Redis.
class JsonLexer {
 public:
  JsonLexer(lua_State* lua, std::string_view text, bool is_lenient)
      : meter_(lua), unescaped_(lua), text_(text), at_(text.data()), is_lenient_(is_lenient) {}

  [[nodiscard]] size_t offset() const { return static_cast<size_t>(at_ - text_.data()); }

  JsonToken next() {
    meter_.spend_on_value();
    for (; *at_ == ' ' || *at_ == '\t' || *at_ == '\n' || *at_ == '\r'; ++at_) meter_.spend(1);
    switch (*at_) {
      case '\0':
        return take(JsonToken::end, "T_END", 0);
      case '{':
        return take(JsonToken::object_begin, "T_OBJ_BEGIN");
      case '}':
        return take(JsonToken::object_end, "T_OBJ_END");
      case '[':
        return take(JsonToken::array_begin, "T_ARR_BEGIN");
      case ']':
        return take(JsonToken::array_end, "T_ARR_END");
      case ':':
        return take(JsonToken::colon, "T_COLON");
      case ',':
        return take(JsonToken::comma, "T_COMMA");
      case '"':
        return take_string();
      default:
        return take_word();
    }
  }

 private:
  static bool is_decimal(char byte) { return byte >= '0' && byte <= '9'; }

  static bool is_inf_or_nan(std::string_view text) {
    const std::string_view word = text.substr(0, 3);
    return equals_ignoring_case(word, "inf") || equals_ignoring_case(word, "nan");
  }

  [[nodiscard]] std::string_view rest() const { return text_.substr(offset()); }

  JsonToken take(JsonToken::Kind kind, const char* name, size_t size = 1, lua_Number value = 0) {
    const JsonToken token = {.kind = kind, .name = name, .offset = offset(), .value = value};
    at_ += size;
    return token;
  }

  JsonToken fail(const char* reason) { return take(JsonToken::error, reason, 0); }

  JsonToken take_word() {
    if (*at_ == '-' || is_decimal(*at_)) {
      return is_lenient_ || !is_extended_number() ? take_number() : fail("invalid number");
    }
    if (rest().starts_with("true")) return take(JsonToken::boolean, "T_BOOLEAN", 4, 1);
    if (rest().starts_with("false")) return take(JsonToken::boolean, "T_BOOLEAN", 5, 0);
    if (rest().starts_with("null")) return take(JsonToken::null, "T_NULL", 4);
    if (is_lenient_ && (*at_ == '+' || is_inf_or_nan(rest()))) return take_number();
    return fail("invalid token");
  }

  // Whether the number is hexadecimal, has a leading zero, or is not finite.
  [[nodiscard]] bool is_extended_number() const {
    const std::string_view digits = rest().substr(*at_ == '-' ? 1 : 0);
    if (digits.size() < 2 || digits[0] != '0') return is_inf_or_nan(digits);
    return lower(digits[1]) == 'x' || is_decimal(digits[1]);
  }

  JsonToken take_number() {
    char* end = nullptr;
    const lua_Number value = std::strtod(at_, &end);
    const auto size = static_cast<size_t>(end - at_);
    meter_.spend(size);
    return size == 0 ? fail("invalid number") : take(JsonToken::number, "T_NUMBER", size, value);
  }

  JsonToken take_string() {
    JsonToken token = take(JsonToken::string, "T_STRING");
    token.text = take_unescaped();
    if (*at_ == '\\') {
      unescaped_.clear();
      unescaped_.append(token.text);
      while (*at_ == '\\') {
        if (at_[1] == 'u') {
          if (!take_unicode_escape()) return fail("invalid unicode escape code");
        } else if (!take_short_escape()) {
          return fail("invalid escape code");
        }
        unescaped_.append(take_unescaped());
      }
      token.text = unescaped_.view();
    }
    if (*at_ != '"') return fail("unexpected end of string");
    ++at_;
    return token;
  }

  std::string_view take_unescaped() {
    const char* const begin = at_;
    for (; *at_ != '"' && *at_ != '\\' && *at_ != '\0'; ++at_) meter_.spend(1);
    return {begin, static_cast<size_t>(at_ - begin)};
  }

  bool take_short_escape() {
    constexpr std::string_view kLetters = "btnfr\"/\\";
    constexpr std::string_view kBytes = "\b\t\n\f\r\"/\\";
    const size_t index = kLetters.find(at_[1]);
    if (index == std::string_view::npos) return false;
    unescaped_.append(kBytes[index]);
    at_ += 2;
    return true;
  }

  static constexpr size_t kUnicodeEscapeSize = 6;

  // The UTF-16 code unit of the "\uXXXX" at the start of `text`.
  static std::optional<uint32_t> code_unit(std::string_view text) {
    if (text.size() < kUnicodeEscapeSize || !text.starts_with("\\u")) return std::nullopt;
    const char* const end = text.data() + kUnicodeEscapeSize;
    uint32_t unit = 0;
    if (std::from_chars(text.data() + 2, end, unit, 16).ptr != end) return std::nullopt;
    return unit;
  }

  bool take_unicode_escape() {
    constexpr uint32_t kHighSurrogate = 0xD800;
    constexpr uint32_t kLowSurrogate = 0xDC00;
    constexpr uint32_t kPayload = 0x3FF;
    const std::optional<uint32_t> first = code_unit(rest());
    if (!first || (*first & ~kPayload) == kLowSurrogate) return false;
    uint32_t code_point = *first;
    if ((*first & ~kPayload) == kHighSurrogate) {
      const std::optional<uint32_t> second = code_unit(rest().substr(kUnicodeEscapeSize));
      if (!second || (*second & ~kPayload) != kLowSurrogate) return false;
      code_point = 0x10000 + ((*first & kPayload) << 10) + (*second & kPayload);
      at_ += kUnicodeEscapeSize;
    }
    at_ += kUnicodeEscapeSize;
    append_utf8(code_point);
    return true;
  }

  void append_utf8(uint32_t code_point) {
    constexpr std::array<uint32_t, 4> kLeadBits = {0x00, 0xC0, 0xE0, 0xF0};
    size_t trailing = 0;
    for (const uint32_t limit : {0x80U, 0x800U, 0x10000U}) trailing += code_point >= limit ? 1 : 0;
    unescaped_.append(static_cast<char>(kLeadBits[trailing] | code_point >> (6 * trailing)));
    while (trailing-- > 0) {
      unescaped_.append(static_cast<char>(0x80 | (code_point >> (6 * trailing) & 0x3F)));
    }
  }

  WorkMeter meter_;
  ScriptBuffer unescaped_;
  std::string_view text_;
  const char* at_;
  bool is_lenient_;
};

class JsonDecoder {
 public:
  JsonDecoder(lua_State* lua, const JsonOptions& options, std::string_view text)
      : lua_(lua),
        depth_max_(options.decode_max_depth),
        marks_arrays_(options.marks_arrays != 0),
        lexer_(lua, text, options.decode_invalid_numbers != 0) {}

  void decode() {
    advance();
    push_value(0);
    expect(JsonToken::end, "the end");
  }

 private:
  void advance() { token_ = lexer_.next(); }

  void reject(const char* expected) {
    luaL_error(lua_, "Expected %s but found %s at character %f", expected, token_.name,
               static_cast<lua_Number>(token_.offset + 1));
  }

  void expect(JsonToken::Kind kind, const char* expected) {
    if (token_.kind != kind) reject(expected);
  }

  // Pushes the value that begins with the current token, and advances past the value.
  void push_value(int depth) {
    switch (token_.kind) {
      case JsonToken::string:
        lua_pushlstring(lua_, token_.text.data(), token_.text.size());
        break;
      case JsonToken::number:
        lua_pushnumber(lua_, token_.value);
        break;
      case JsonToken::boolean:
        lua_pushboolean(lua_, token_.value != 0 ? 1 : 0);
        break;
      case JsonToken::null:
        lua_pushlightuserdata(lua_, nullptr);
        break;
      case JsonToken::object_begin:
        push_object(depth + 1);
        break;
      case JsonToken::array_begin:
        push_array(depth + 1);
        break;
      default:
        reject("value");
    }
    advance();
  }

  // The size of Lua's stack bounds the recursion, whatever the option says.
  void open_table(int depth, int stack_slots) {
    if (depth > depth_max_ || lua_checkstack(lua_, stack_slots) == 0) {
      luaL_error(lua_, "Found too many nested data structures (%d) at character %f", depth,
                 static_cast<lua_Number>(lexer_.offset()));
    }
    lua_newtable(lua_);
    advance();
  }

  // Returns true behind a comma, and false at the closing bracket.
  bool has_next(JsonToken::Kind closing, const char* expected) {
    if (token_.kind == closing) return false;
    expect(JsonToken::comma, expected);
    advance();
    return true;
  }

  void push_object(int depth) {
    open_table(depth, 3);
    if (token_.kind == JsonToken::object_end) return;
    do {
      expect(JsonToken::string, "object key string");
      push_value(depth);
      expect(JsonToken::colon, "colon");
      advance();
      push_value(depth);
      lua_rawset(lua_, -3);
    } while (has_next(JsonToken::object_end, "comma or object end"));
  }

  void push_array(int depth) {
    open_table(depth, marks_arrays_ ? 3 : 2);
    if (marks_arrays_) {
      // A shared metatable would let one script change the arrays of another.
      lua_createtable(lua_, 0, 1);
      lua_pushboolean(lua_, 1);
      lua_setfield(lua_, -2, kJsonArrayMark);
      lua_setmetatable(lua_, -2);
    }
    if (token_.kind == JsonToken::array_end) return;
    int index = 0;
    do {
      push_value(depth);
      lua_rawseti(lua_, -2, ++index);
    } while (has_next(JsonToken::array_end, "comma or array end"));
  }

  lua_State* lua_;
  int depth_max_;
  bool marks_arrays_;
  JsonLexer lexer_;
  JsonToken token_;
};

}  // namespace

void decode_json(lua_State* lua, const JsonOptions& options, std::string_view text) {
  if (text.size() >= 2 && (text[0] == '\0' || text[1] == '\0')) {
    luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
  }
  JsonDecoder(lua, options, text).decode();
}

}  // namespace quoris::script
