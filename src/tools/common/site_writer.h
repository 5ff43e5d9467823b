// SiteWriter: writes keys into a site's selected database, with one KeyWriter per master.
//
// The methods are those of KeyWriter. After a failure, the keys that were still queued are dropped.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/common/key_writer.h"
#include "tools/common/site.h"

namespace quoris::tools {

class SiteWriter {
 public:
  explicit SiteWriter(Site& site) : site_(site) {}

  // REQUIRES: no key was put yet.
  void skip_refused_keys(LeftOut& left_out) { left_out_ = &left_out; }

  // REQUIRES: `index` is above those of the keys that were put since settle().
  [[nodiscard]] Status put(SourceKey&& key, uint64_t index);
  [[nodiscard]] Status settle();
  [[nodiscard]] uint64_t written() const;
  [[nodiscard]] bool has_skipped(uint64_t index) const;

 private:
  struct Queued {
    std::string name;
    uint64_t index = 0;
    std::optional<SourceKey> key;  // empty once a KeyWriter has it
  };

  [[nodiscard]] KeyWriter& writer_of(Client& node);
  [[nodiscard]] Status write_shard(KeyWriter& writer, std::span<const size_t> positions);

  Site& site_;
  std::map<const Client*, KeyWriter> writers_;
  LeftOut* left_out_ = nullptr;
  std::vector<Queued> queue_;  // only for a Redis Cluster
  size_t queued_bytes_ = 0;
};

}  // namespace quoris::tools
