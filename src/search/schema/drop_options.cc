#include "search/schema/drop_options.h"

#include "base/text.h"
#include "search/schema/errors.h"

namespace quoris::search {

Result<DropOptions> parse_drop(std::span<const std::string_view> words, bool deletes_by_default) {
  DropOptions options{.deletes_documents = deletes_by_default, .count = drop_count(words)};
  if (options.count != kAllDocuments) words = words.first(words.size() - 2);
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
  const bool has_count = words.size() > 3 && equals_ignoring_case(words[words.size() - 2], "COUNT");
  const int64_t count = has_count ? parse_int64(words.back()).value_or(0) : 0;
  return count > 0 ? static_cast<size_t>(count) : kAllDocuments;
}

}  // namespace quoris::search
