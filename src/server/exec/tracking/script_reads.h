// ScriptReads: the keys that the scripts of one request have read, for a tracking client of another
// node. That node can't know them in advance, because a script may read keys it doesn't declare.
// Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::server {

class ScriptReads {
 public:
  // Beyond this limit the client is told to drop its whole cache. The names travel with the reply,
  // which is kept for retries only up to 1 MiB by default.
  static constexpr size_t kBytesMax = size_t{256} << 10;

  void add(std::string_view key) {
    if (is_over_limit() || keys_.contains(key)) return;
    bytes_ += key.size() + 1;
    keys_.emplace(key);
  }

  [[nodiscard]] bool empty() const { return keys_.empty(); }

  [[nodiscard]] bool is_over_limit() const { return bytes_ > kBytesMax; }

  // Returns the keys in ascending order, or none if they exceed the limit.
  [[nodiscard]] std::vector<std::string> keys() const {
    if (is_over_limit()) return {};
    return {keys_.begin(), keys_.end()};
  }

 private:
  std::set<std::string, std::less<>> keys_;
  size_t bytes_ = 0;
};

}  // namespace quoris::server
