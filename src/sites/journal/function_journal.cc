#include "sites/journal/function_journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/hash.h"
#include "server/exec/scripts/functions.h"
#include "server/storage/local_journal.h"

namespace quoris::server {

void FunctionJournal::update() {
  if (!journal_.may_insert()) return;
  static const script::LibrarySet none;
  const script::Libraries* const libraries = functions_.libraries_if_any();
  const script::LibrarySet& set = libraries == nullptr ? none : libraries->all();
  const auto is_same = [](const auto& now, const auto& hashed) {
    return now.second == hashed.lock();
  };
  if (!std::equal(set.begin(), set.end(), hashed_.begin(), hashed_.end(), is_same)) {
    hashed_.clear();
    hash_ = 0;
    for (const auto& [name, library] : set) {
      hashed_.emplace_back(library);
      hash_ = hash_bytes(library->code, HashSecret{hash_});
    }
  }
  if (hash_ == journal_.status().header.functions) return;
  if (set.empty())
    return journal_.insert_functions("*2\r\n$8\r\nFUNCTION\r\n$5\r\nFLUSH\r\n", hash_);
  const std::string payload = Functions::dump(set);
  journal_.insert_functions(
      fmt::format("*4\r\n$8\r\nFUNCTION\r\n$7\r\nRESTORE\r\n${}\r\n{}\r\n$5\r\nFLUSH\r\n",
                  payload.size(), payload),
      hash_);
}

}  // namespace quoris::server
