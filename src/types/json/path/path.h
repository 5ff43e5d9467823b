// Path: a JSONPath or a legacy path, in RedisJSON's dialect, which is not RFC 9535.
//
//   path      = "$" segment*                 (a legacy path lacks the "$", and maybe the first dot)
//   segment   = ("." | "..") (name | "*") | ["." | ".."] "[" selector "]"
//   selector  = "*" | string ("," string)* | integer ("," integer)*
//             | [integer] ":" [integer] [":" [integer]] | "?" any
//   any       = all ("||" all)*
//   all       = test ("&&" test)*
//   test      = "(" any ")" | term [("==" | "!=" | "<" | "<=" | ">" | ">=" | "=~") term]
//   term      = ("@" | "$") segment* | number | string | "true" | "false" | "null"
// Spaces may stand between all parts. A string has single or double quotes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "types/json/errors.h"
#include "types/json/limits.h"
#include "types/json/path/regex.h"

namespace quoris::types::json {

struct Filter;

struct Segment {
  enum class Type : uint8_t { name, index, union_of, wildcard, slice, filter };

  Type type = Type::name;
  bool is_recursive = false;  // it applies to a value and to all values inside
  std::string name = {};
  int64_t index = 0;  // also the start of a slice
  int64_t end = INT64_MAX;
  int64_t step = 1;
  std::vector<Segment> choices = {};  // of a union: names, or indexes
  std::unique_ptr<Filter> filter = {};
};

struct Term {
  enum class Type : uint8_t { literal, current, root };

  Type type = Type::literal;
  std::string literal = {};  // packed
  std::vector<Segment> segments = {};
};

struct Filter {
  enum class Type : uint8_t {
    any,
    all,
    exists,
    equal,
    not_equal,
    less,
    less_or_equal,
    greater,
    greater_or_equal,
    matches,
  };

  Type type = Type::exists;
  std::vector<Filter> operands = {};  // of `any` and `all`
  Term left = {};
  Term right = {};
  std::optional<Regex> regex = {};  // if the right side of =~ is a literal string
};

// Returns true if there are only single names and indexes, which match at most one value.
[[nodiscard]] bool are_static(const std::vector<Segment>& segments);

struct Path {
  std::string_view text = {};  // as the client sent it; the caller keeps these bytes alive
  bool is_legacy = false;
  std::vector<Segment> segments = {};

  // Returns the text in the form that starts with "$", as error messages show it.
  [[nodiscard]] std::string normalized() const;

  [[nodiscard]] bool is_static() const { return are_static(segments); }
};

// Accepts arbitrary bytes. An error names its position.
[[nodiscard]] Checked<Path> parse_path(std::string_view text, Budget& budget);

}  // namespace quoris::types::json
