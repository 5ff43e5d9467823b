// WaitAgain: what a command that waits is run again as, where the filled key in place of each of
// its keys is not enough: XREAD has an id for each.
//
// Kept by who waits: Waiting on a node alone, RemoteWaits in a cluster, to which the primary's
// answer brings it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "command/data_context.h"

namespace quoris::server {

struct WaitAgain {
  std::vector<std::string> words;   // before the key; none: as it was sent
  std::vector<std::string> keys;    // that it waits for
  std::vector<std::string> behind;  // what follows each

  static constexpr FieldList<&WaitAgain::words, &WaitAgain::keys, &WaitAgain::behind> kFields{};

  [[nodiscard]] static WaitAgain of(const command::WaitRequest& request) {
    if (request.again.empty()) return {};
    return {.words = {request.again.begin(), request.again.end()},
            .keys = {request.keys.begin(), request.keys.end()},
            .behind = {request.behind_keys.begin(), request.behind_keys.end()}};
  }

  // Whose entries it takes, if it is an XREADGROUP: others of the group get none of them. Empty: it
  // takes nothing from anybody.
  [[nodiscard]] std::string_view group() const {
    constexpr size_t kAt = 6;
    return words.size() > kAt && words[kAt - 1] == "GROUP" ? std::string_view(words[kAt])
                                                           : std::string_view();
  }

  // The min-idle-time of an XREADGROUP with CLAIM, or empty. Such a command can become ready by the
  // passing of time alone, and may find entries where others of its group find none.
  [[nodiscard]] std::string_view claim() const {
    constexpr size_t kAt = 9;
    return words.size() > kAt && words[kAt - 1] == "CLAIM" ? std::string_view(words[kAt])
                                                           : std::string_view();
  }

  [[nodiscard]] bool is_set() const { return !words.empty() && behind.size() == keys.size(); }

  [[nodiscard]] size_t memory() const {
    size_t bytes = 0;
    for (const auto* const list : {&words, &keys, &behind}) {
      for (const std::string& word : *list) bytes += sizeof(std::string) + word.capacity();
    }
    return bytes;
  }
};

}  // namespace quoris::server
