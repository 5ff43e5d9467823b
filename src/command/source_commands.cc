#include "command/source_commands.h"

#include <utility>

#include "command/args.h"
#include "command/type_commands.h"
#include "store/catalog_records.h"

namespace quoris::command {

namespace {

using SourceWords = std::span<const std::string_view>;

std::optional<Translation> translate_msetex(SourceWords words) {
  const SourceWords rest = words.subspan(2);
  const auto pairs = parse_uint64(words[1]);
  if (!pairs || *pairs == 0 || *pairs > rest.size() / 2) return std::nullopt;
  SourceWords expiry;
  for (size_t at = *pairs * 2; at < rest.size(); ++at) {
    if (expiry_word(rest[at]) && at + 1 < rest.size()) {
      expiry = rest.subspan(at++, 2);
    } else if (is(rest[at], "KEEPTTL")) {
      expiry = rest.subspan(at, 1);
    } else if (!is(rest[at], "NX") && !is(rest[at], "XX")) {
      return std::nullopt;
    }
  }
  Translation translation;
  for (size_t i = 0; i < *pairs; ++i) {
    std::vector<std::string_view> set = {"SET", rest[2 * i], rest[2 * i + 1]};
    set.insert(set.end(), expiry.begin(), expiry.end());
    translation.commands.push_back(std::move(set));
  }
  return translation;
}

}  // namespace

std::optional<Translation> translate_source_command(std::span<const std::string_view> words,
                                                    bool keeps_producers, uint64_t major_version) {
  if (words.size() < 2) return std::nullopt;
  for (const RecordType& type : record_types()) {
    if (type.commands.translate == nullptr) continue;
    if (auto translation = type.commands.translate(words, keeps_producers)) return translation;
  }
  if (words.size() > 4 && words[0] == "EVAL" && words[1] == store::kIndexCommandScript &&
      words[3].starts_with("FT.")) {
    return Translation{.commands = {std::vector(words.begin() + 3, words.end())}};
  }
  // Redis propagates this read because it updates a cached count.
  if (is(words[0], "PFCOUNT")) return Translation{};
  if (major_version >= 8 && words.size() > 2 &&
      (is(words[0], "JSON.DEL") || is(words[0], "JSON.FORGET"))) {
    return Translation{.commands = {{words[0], words[1], words[2], kRemovesEmptyJson}}};
  }
  if (is(words[0], "MSETEX")) return translate_msetex(words);
  return std::nullopt;
}

}  // namespace quoris::command
