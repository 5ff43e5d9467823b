// Marks: a set of key names with a memory limit. A name stands for that key in every database.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace quoris::tools::copying {

using Names = std::vector<std::string>;

class Marks {
 public:
  static constexpr size_t kBytesMax = size_t{64} << 20;

  explicit Marks(size_t bytes_max = kBytesMax) : bytes_max_(bytes_max) {}

  // At the limit, all names are dropped.
  void add(std::string name) {
    const size_t bytes = name.size() + kBytesPerName;
    if (names_.insert(std::move(name)).second) bytes_ += bytes;
    if (bytes_ <= bytes_max_) return;
    names_.clear();
    bytes_ = 0;
    ++overflows_;
  }

  [[nodiscard]] Names take() {
    Names taken;
    taken.reserve(names_.size());
    while (!names_.empty()) taken.push_back(std::move(names_.extract(names_.begin()).value()));
    bytes_ = 0;
    return taken;
  }

  [[nodiscard]] const std::set<std::string>& names() const { return names_; }

  [[nodiscard]] size_t overflows() const { return overflows_; }

 private:
  static constexpr size_t kBytesPerName = 80;

  size_t bytes_max_;
  std::set<std::string> names_;
  size_t bytes_ = 0;
  size_t overflows_ = 0;
};

}  // namespace quoris::tools::copying
