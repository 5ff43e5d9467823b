// The only file that includes simdjson, whose header is slow to compile.
#include <simdjson.h>

#include "types/json/text/parser.h"

namespace quoris::types::json {

namespace {

// simdjson takes about 15 times the text as working memory, and 2 ms for a megabyte.
constexpr size_t kReusedParserBytesMax = size_t{64} << 10;
constexpr size_t kQuickBytesMax = size_t{8} << 20;
// A number of three characters and its comma can take nine bytes.
static_assert(3 * kQuickBytesMax <= kDocumentBytesMax);

// Both are flattened, so that a scalar costs no call even where the unity build limits inlining.
[[gnu::flatten, gnu::noinline]] bool build_array(simdjson::dom::array array, Builder& out);
[[gnu::flatten, gnu::noinline]] bool build_object(simdjson::dom::object object, Builder& out);

bool build_value(simdjson::dom::element element, Builder& out) {
  using Type = simdjson::dom::element_type;
  switch (element.type()) {
    case Type::ARRAY:
      return build_array(element.get_array().value_unsafe(), out);
    case Type::OBJECT:
      return build_object(element.get_object().value_unsafe(), out);
    case Type::STRING:
      out.string(element.get_string().value_unsafe());
      return true;
    case Type::INT64:
      out.number(element.get_int64().value_unsafe());
      return true;
    case Type::UINT64:
      out.unsigned_number(element.get_uint64().value_unsafe());
      return true;
    case Type::DOUBLE:
      out.number(element.get_double().value_unsafe());
      return true;
    case Type::BOOL:
      out.boolean(element.get_bool().value_unsafe());
      return true;
    case Type::NULL_VALUE:
      out.null();
      return true;
    default:  // a type of a later simdjson
      return false;
  }
}

// Builder::open() limits the depth of the recursion.
bool build_array(simdjson::dom::array array, Builder& out) {
  if (!out.open()) return false;
  for (const simdjson::dom::element item : array) {
    if (!build_value(item, out)) return false;
  }
  out.close(Kind::array);
  return true;
}

bool build_object(simdjson::dom::object object, Builder& out) {
  if (!out.open()) return false;
  for (const simdjson::dom::key_value_pair member : object) {
    out.string(member.key);
    if (!build_value(member.value, out)) return false;
  }
  out.close(Kind::object);
  return true;
}

bool parse_with(simdjson::dom::parser& parser, std::string_view text, Builder& out) {
  simdjson::dom::element root;
  return parser.parse(text.data(), text.size()).get(root) == simdjson::SUCCESS &&
         build_value(root, out);
}

}  // namespace

bool parse_json_quickly(std::string_view text, Builder& out) {
  if (text.empty() || text.size() > kQuickBytesMax) return false;
  // A byte order mark is an error, but newer versions of simdjson skip it.
  if (text.starts_with("\xEF\xBB\xBF")) return false;
  thread_local simdjson::dom::parser reused;
  if (text.size() <= kReusedParserBytesMax) return parse_with(reused, text, out);
  simdjson::dom::parser parser;
  return parse_with(parser, text, out);
}

bool is_utf8(std::string_view text) { return simdjson::validate_utf8(text.data(), text.size()); }

}  // namespace quoris::types::json
