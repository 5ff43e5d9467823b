// Filter: the value of a Bloom filter's key, a chain of layers that only records change.
//
// Invariants: at most kLayersMax layers, all valid, with at most kFilterBytesMax bytes together.
// A filter has no layer only before its first records are applied.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/record_value.h"
#include "types/bloom/layer_shape.h"
#include "types/bloom/paged_bits.h"
#include "types/bloom/records.h"

namespace quoris::types::bloom {

struct Layer {
  explicit Layer(const LayerHeader& of) : header(of), positions(of.shape), bits(of.shape.bytes) {}

  [[nodiscard]] bool contains(const ItemHash& hash) const;

  [[nodiscard]] bool is_full() const { return header.items >= header.shape.capacity; }

  LayerHeader header;
  BitPositions positions;
  PagedBits bits;
};

class Filter final : public store::RecordValue {
 public:
  [[nodiscard]] const FilterOptions& options() const { return options_; }

  [[nodiscard]] std::span<const Layer> layers() const { return layers_; }

  // The sums over all layers.
  [[nodiscard]] uint64_t items() const;
  [[nodiscard]] uint64_t capacity() const;
  [[nodiscard]] uint64_t bytes() const;

  // Returns true if the limits allow one more layer of this shape.
  [[nodiscard]] bool accepts(const LayerShape& shape) const {
    return layers_.size() < kLayersMax && shape.bytes <= kFilterBytesMax - bytes();
  }

  [[nodiscard]] bool contains(const ItemHash& hash) const;

  // Appends the record that adds an item to the newest layer. REQUIRES: there is a layer.
  // `earlier` counts the items that the records before it in its run add.
  void record_add(const ItemHash& hash, std::string& out, uint64_t earlier = 0) const;

  // These build a filter that no key holds yet. REQUIRES: valid arguments; accepts(header.shape).
  void set_options(const FilterOptions& options) { options_ = options; }

  void add_layer(const LayerHeader& header);
  void write_bytes(size_t layer, uint64_t offset, std::string_view bytes, Breath& breath);

  [[nodiscard]] bool apply(std::string_view records, const store::ApplyContext& context) override;
  [[nodiscard]] std::unique_ptr<store::RecordCursor> cursor() const override;
  [[nodiscard]] size_t hash_parts() const override;
  [[nodiscard]] uint64_t hash(HashSecret secret, size_t part) const override;

  // The number of pages, allocated or not.
  [[nodiscard]] size_t size() const override;
  [[nodiscard]] size_t memory() const override;
  [[nodiscard]] uint64_t prefetch_element(std::string_view item) const override;
  size_t free_some(size_t count_max) override;
  Relocated relocate_some(uint64_t cursor, size_t count, Relocator& relocator) override;
  [[nodiscard]] std::unique_ptr<store::LargeValue> clone(Breath& breath) const override;

 private:
  void apply_record(const Record& record, Breath& breath);
  void apply_layer(const Record& record);
  void apply_bits(const Record& record);
  void truncate(size_t layers);
  [[nodiscard]] bool has_range(const Record& record) const;

  // Appends the records that undo `record`, which is about to be applied. They may be incomplete
  // if they are longer than `bytes_max`.
  void record_inverse(const Record& record, size_t bytes_max, std::string& out) const;
  void record_layers(size_t first, size_t bytes_max, std::string& out) const;

  FilterOptions options_;
  std::vector<Layer> layers_;
  size_t bits_memory_ = 0;  // of all layers
};

// Plans the addition of several items as one run of records, during which the filter is unchanged.
class AddRun {
 public:
  // REQUIRES: the filter has a layer.
  AddRun(const Filter& filter, std::string& records) : filter_(filter), records_(records) {}

  [[nodiscard]] size_t size() const { return size_; }

  // Plans to add an item that the filter lacks. Returns false if the run must be applied first:
  // because it is long, fills the layer, or may set all the missing bits of this item.
  [[nodiscard]] bool add(const ItemHash& hash);

 private:
  static constexpr size_t kItemsMax = 128;

  const Filter& filter_;
  std::string& records_;
  size_t size_ = 0;
  std::bitset<16384> planned_;  // the positions of the run's items, modulo its size
};

}  // namespace quoris::types::bloom
