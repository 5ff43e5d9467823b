// PipelineWindow: the command that is being routed, and those that are buffered behind it.
//
// Nothing else in this module reads ahead in a client's input, which tests/tidy checks. A window is
// a view that lasts for one decision. It looks a command up only when asked, and stores nothing
// that a new map, SELECT, AUTH or CONSISTENCY could make stale. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/key_layout.h"
#include "cluster/topology/slot.h"
#include "resp/request_reader.h"
#include "routing/pipeline/facts.h"

namespace quoris::server {

class PipelineWindow {
 public:
  using Arguments = std::span<const std::string_view>;

  struct Cluster {
    const KeyLayout& key_layout;
    uint32_t partitions = 1;
  };

  // `front` is the reader's command at `position`, or the command inside it, as in TRACE GET k.
  PipelineWindow(const FactTable& table, const Cluster& cluster, const resp::RequestReader& reader,
                 size_t position, const Facts& front)
      : table_(table), cluster_(cluster), reader_(reader), front_(front) {
    const auto buffered = reader.commands();
    behind_ = buffered.subspan(std::min(position + 1, buffered.size()));
  }

  [[nodiscard]] size_t size() const { return 1 + behind_.size(); }

  [[nodiscard]] const Facts& front() const { return front_; }

  // REQUIRES: index < size().
  [[nodiscard]] Arguments arguments(size_t index) const {
    return index == 0 ? front_.arguments : reader_.arguments(behind_[index - 1]);
  }

  // REQUIRES: index < size().
  [[nodiscard]] Facts operator[](size_t index) const {
    return index == 0 ? front_ : table_.look_up(arguments(index));
  }

  [[nodiscard]] bool is_sharded() const { return cluster_.partitions > 1; }

  [[nodiscard]] Slot slot_of(std::string_view key) const {
    return cluster_.key_layout.slot_of(key);
  }

  [[nodiscard]] PartitionIndex partition_of(std::string_view key) const {
    return topology::partition_of(slot_of(key), cluster_.partitions);
  }

 private:
  const FactTable& table_;
  Cluster cluster_;
  const resp::RequestReader& reader_;
  Facts front_;
  std::span<const resp::RequestReader::Command> behind_;
};

}  // namespace quoris::server
