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

// The tape is internal to simdjson, so it is read only with the versions of Debian 12 and 13.
constexpr bool kIsTapeTested =
    simdjson::SIMDJSON_VERSION_MAJOR == 3 &&
    (simdjson::SIMDJSON_VERSION_MINOR == 0 || simdjson::SIMDJSON_VERSION_MINOR == 12);

// simdjson's result is a tape of words, each with a character for its type and a payload. Reading
// the tape in order is about twice as fast as its DOM interface. Source: simdjson's doc/tape.md.
template <class Document>
bool build_from_tape(const Document& document, Builder& out) {
  constexpr unsigned kPayloadBits = 56;
  for (const uint64_t* word = document.tape.get() + 1;; ++word) {
    switch (static_cast<char>(*word >> kPayloadBits)) {
      case '"': {
        const uint8_t* const at = &document.string_buf[*word % (uint64_t{1} << kPayloadBits)];
        uint32_t size = 0;
        std::memcpy(&size, at, sizeof size);
        out.string({reinterpret_cast<const char*>(at) + sizeof size, size});
        break;
      }
      case 'l':
        out.number(static_cast<int64_t>(*++word));
        break;
      case 'u':
        out.unsigned_number(*++word);
        break;
      case 'd':
        out.number(std::bit_cast<double>(*++word));
        break;
      case 't':
        out.boolean(true);
        break;
      case 'f':
        out.boolean(false);
        break;
      case 'n':
        out.null();
        break;
      case '[':
      case '{':
        if (!out.open()) return false;
        break;
      case ']':
        out.close(Kind::array);
        break;
      case '}':
        out.close(Kind::object);
        break;
      default:  // the end
        return true;
    }
  }
}

// Builder::open() limits the depth of the recursion.
bool build_from_dom(simdjson::dom::element element, Builder& out) {
  using Type = simdjson::dom::element_type;
  switch (element.type()) {
    case Type::ARRAY:
      if (!out.open()) return false;
      for (const simdjson::dom::element item : simdjson::dom::array(element)) {
        if (!build_from_dom(item, out)) return false;
      }
      out.close(Kind::array);
      return true;
    case Type::OBJECT:
      if (!out.open()) return false;
      for (const simdjson::dom::key_value_pair member : simdjson::dom::object(element)) {
        out.string(member.key);
        if (!build_from_dom(member.value, out)) return false;
      }
      out.close(Kind::object);
      return true;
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

// A template, so that no internal member is compiled with an untested version.
template <class Parser>
bool parse_with(Parser& parser, std::string_view text, Builder& out, SimdjsonAccess access) {
  simdjson::dom::element root;
  if (parser.parse(text.data(), text.size()).get(root) != simdjson::SUCCESS) return false;
  if constexpr (kIsTapeTested) {
    if (access == SimdjsonAccess::fastest) return build_from_tape(parser.doc, out);
  }
  return build_from_dom(root, out);
}

}  // namespace

bool parse_json_quickly(std::string_view text, Builder& out, SimdjsonAccess access) {
  if (text.empty() || text.size() > kQuickBytesMax) return false;
  // A byte order mark is an error, but newer versions of simdjson skip it.
  if (text.starts_with("\xEF\xBB\xBF")) return false;
  thread_local simdjson::dom::parser reused;
  if (text.size() <= kReusedParserBytesMax) return parse_with(reused, text, out, access);
  simdjson::dom::parser parser;
  return parse_with(parser, text, out, access);
}

bool is_utf8(std::string_view text) { return simdjson::validate_utf8(text.data(), text.size()); }

}  // namespace quoris::types::json
