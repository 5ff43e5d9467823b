// WriteBatcher: gathers consecutive single-key writes of the source into one batch per partition.
// A batch costs the cluster one request, one change and one marker.
//
// A batch is a request of RemoteRequestKind::transaction, at the position of its last write, so a
// primary of any release runs it. Its writes bypass the link's session. The session gets only a
// placeholder with one of their keys, whose request LinkSequencer replaces with the batch.
//
// A primary runs or skips a batch as a whole, so a write that may have been applied must not be
// batched with others. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/key_layout.h"
#include "command/table.h"
#include "routing/remote_request.h"
#include "sites/replicaof/parcel.h"

namespace quoris::server {

class WriteBatcher {
 public:
  using Words = std::span<const std::string_view>;

  // `address`: the source's, as MONITOR and the slow log show it. `layout` outlives this.
  WriteBatcher(const command::CommandTable& commands, std::string address, uint32_t partitions,
               const KeyLayout& layout);

  // Returns false, and does nothing, if the command can't be batched. Otherwise set_position()
  // must be called next.
  [[nodiscard]] bool add(DbIndex db, Words words);
  void set_position(const LinkPosition& position);

  [[nodiscard]] bool empty() const { return batches_.empty(); }

  // It is time for take().
  [[nodiscard]] bool is_full() const;

  [[nodiscard]] size_t writes_max() const { return writes_max_; }

  // Returns the batches, in their order within each partition, and without end offsets.
  [[nodiscard]] std::vector<Parcel> take();

 private:
  struct Batch {
    RemoteRequestWriter request;
    PartitionIndex partition{0};
    DbIndex db{0};
    bool needs_memory = false;
    uint32_t writes = 0;
    size_t bytes = 0;
    LinkPosition position{};
  };

  static constexpr size_t kNone = SIZE_MAX;

  const command::CommandTable& commands_;
  const KeyLayout& layout_;
  std::string address_;
  size_t writes_max_;
  std::vector<Batch> batches_;
  std::vector<size_t> newest_;  // by partition: an index into batches_, or kNone
  size_t current_ = kNone;      // the batch of the last add()
  size_t writes_ = 0;
  size_t bytes_ = 0;
};

// Returns the words of a write in Parcel::batch.
[[nodiscard]] std::vector<std::string_view> write_in_batch(std::string_view batch, size_t index);

}  // namespace quoris::server
