// Translates the stream commands of a replication stream or an append-only file:
//
// - XADD and XTRIM with `~` arrive as exact trims that still have their LIMIT, which is void.
// - XADD with IDMP or IDMPAUTO arrives with the ID that the source generated, or with `*` if the
//   source recognised a duplicate and added nothing. XADD's handler knows that. The option is
//   dropped, with XCFGSET and XIDMPRECORD, only for a cluster that can't store producers yet.
// - Quoris wraps XCFGSET and XIDMPRECORD in a script, which only other followers need.
#include <utility>

#include "command/args.h"
#include "rdb/left_out.h"
#include "types/stream/command_forms.h"
#include "types/stream/commands/references.h"
#include "types/stream/commands/stream_commands.h"

namespace quoris::command {

namespace {

using SourceWords = std::span<const std::string_view>;

// Returns the number of words of the option of XADD or XTRIM that `rest` begins with, or 0 if it
// begins with none.
size_t stream_option_size(SourceWords rest) {
  const std::string_view word = rest.front();
  size_t size = 0;
  if (is(word, "MAXLEN") || is(word, "MINID")) {
    size = rest.size() > 2 && (rest[1] == "=" || rest[1] == "~") ? 3 : 2;
  } else if (is(word, "IDMP")) {
    size = 3;
  } else if (is(word, "LIMIT") || is(word, "IDMPAUTO")) {
    size = 2;
  } else if (is(word, "NOMKSTREAM") || reference_policy_of(word)) {
    size = 1;
  }
  return size <= rest.size() ? size : 0;
}

std::optional<Translation> translate_stream_write(SourceWords words, bool keeps_producers) {
  constexpr size_t kFirstOption = 2;
  size_t end = kFirstOption;
  bool has_limit = false;
  bool drops_idmp = false;
  bool is_approximate = false;
  const auto is_dropped_idmp = [keeps_producers](std::string_view word) {
    return !keeps_producers && (is(word, "IDMP") || is(word, "IDMPAUTO"));
  };
  while (end < words.size()) {
    const size_t size = stream_option_size(words.subspan(end));
    if (size == 0) break;
    if (is_dropped_idmp(words[end])) {
      drops_idmp = true;
    } else if (is(words[end], "LIMIT")) {
      has_limit = true;
    } else if (size > 1 && !is(words[end], "IDMP") && !is(words[end], "IDMPAUTO") &&
               words[end + 1] == "~") {
      is_approximate = true;
    }
    end += size;
  }
  if (!drops_idmp && (!has_limit || is_approximate)) return std::nullopt;
  if (drops_idmp && end < words.size() && words[end] == "*") return Translation{};

  std::vector<std::string_view> kept = {words[0], words[1]};
  for (size_t at = kFirstOption; at < end;) {
    const SourceWords option = words.subspan(at, stream_option_size(words.subspan(at)));
    const bool is_dropped =
        is_dropped_idmp(option[0]) || (is(option[0], "LIMIT") && !is_approximate);
    if (!is_dropped) kept.insert(kept.end(), option.begin(), option.end());
    at += option.size();
  }
  const SourceWords rest = words.subspan(end);
  kept.insert(kept.end(), rest.begin(), rest.end());
  Translation translation;
  translation.commands.push_back(std::move(kept));
  if (drops_idmp) translation.left_out = rdb::kProducerIds;
  return translation;
}

}  // namespace

std::optional<Translation> translate_stream_command(std::span<const std::string_view> words,
                                                    bool keeps_producers) {
  if (is(words[0], "XADD") || is(words[0], "XTRIM")) {
    return translate_stream_write(words, keeps_producers);
  }
  if (words.size() > 4 && words[0] == "EVAL" && words[1] == types::stream::kOptionalCommandScript) {
    if (!keeps_producers) return Translation{.left_out = rdb::kProducerIds};
    std::vector<std::string_view> inner(words.begin() + 3, words.end());
    std::swap(inner[0], inner[1]);
    return Translation{.commands = {std::move(inner)}};
  }
  if (!keeps_producers && (is(words[0], "XCFGSET") || is(words[0], "XIDMPRECORD"))) {
    return Translation{.left_out = rdb::kProducerIds};
  }
  return std::nullopt;
}

}  // namespace quoris::command
