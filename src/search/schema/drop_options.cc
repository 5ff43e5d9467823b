#include "search/schema/drop_options.h"

#include "base/text.h"
#include "search/schema/errors.h"

namespace quoris::search {
namespace {

bool ends_with_option(std::span<const std::string_view> words, std::string_view name) {
  return words.size() > 3 && equals_ignoring_case(words[words.size() - 2], name);
}

}  // namespace

Result<DropOptions> parse_drop(std::span<const std::string_view> words, bool deletes_by_default) {
  DropOptions options{.deletes_documents = deletes_by_default, .count = drop_count(words)};
  if (options.count != kAllDocuments) {
    if (ends_with_option(words, "IFDIGEST")) options.digest = words.back();
    words = words.first(words.size() - (options.digest ? 4 : 2));
  }
  if (words.size() > 3) return schema_errors::of(schema_errors::kUnknownArgument);
  // Older versions of redis-py send an empty word in place of the option.
  const std::string_view word = words.size() == 3 ? words[2] : std::string_view();
  if (equals_ignoring_case(word, deletes_by_default ? "KEEPDOCS" : "DD")) {
    options.deletes_documents = !deletes_by_default;
  } else if (equals_ignoring_case(word, "_FORCEKEEPDOCS")) {
    options.deletes_documents = false;
  } else if (!word.empty()) {
    return schema_errors::unknown_argument(word);
  }
  if (options.count != kAllDocuments && !options.deletes_documents) {
    return schema_errors::unknown_argument("COUNT");
  }
  return options;
}

size_t drop_count(std::span<const std::string_view> words) {
  if (ends_with_option(words, "IFDIGEST")) words = words.first(words.size() - 2);
  const int64_t count =
      ends_with_option(words, "COUNT") ? parse_int64(words.back()).value_or(0) : 0;
  return count > 0 ? static_cast<size_t>(count) : kAllDocuments;
}

}  // namespace quoris::search
