#include "tools/import/libraries.h"

#include "base/text.h"
#include "command/args.h"
#include "rdb/payload.h"

namespace quoris::tools::importing {

namespace {

using command::is;

// "#!lua name=counters": the word behind `name=`; empty if there is none.
std::string name_in(std::string_view code) {
  constexpr std::string_view kName = "name=";
  const auto words = split_arguments(code.substr(0, code.find('\n')));
  if (!words) return {};
  for (const std::string& word : *words) {
    if (is(std::string_view(word).substr(0, kName.size()), kName)) return word.substr(kName.size());
  }
  return {};
}

}  // namespace

void Libraries::load(std::string_view code) { all_.insert_or_assign(name_in(code), code); }

bool Libraries::apply(std::span<const std::string_view> words) {
  if (words.size() < 2) return false;
  const std::string_view subcommand = words[1];
  if (is(subcommand, "FLUSH")) {
    all_.clear();
    return true;
  }
  if (words.size() < 3) return false;
  if (is(subcommand, "LOAD")) {
    load(words.back());
    return true;
  }
  if (is(subcommand, "DELETE")) {
    all_.erase(std::string(words[2]));
    return true;
  }
  if (!is(subcommand, "RESTORE")) return false;
  if (words.size() > 3 && is(words[3], "FLUSH")) all_.clear();
  const auto texts = rdb::libraries_in(words[2]);
  if (!texts) return false;
  for (const std::string& code : *texts) load(code);
  return true;
}

}  // namespace quoris::tools::importing
