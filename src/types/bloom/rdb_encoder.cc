// An add sets bits all over a layer, so saving the pages that it touches would soon copy them all.
// The encoder saves the positions of the new bits instead, and clears them in what it reads.
#include "types/bloom/rdb_encoder.h"

#include <algorithm>
#include <vector>

#include "rdb/snapshot/ordered_pieces.h"
#include "rdb/snapshot/value_encoder.h"
#include "types/bloom/dump_formats.h"

namespace quoris::types::bloom {

namespace {

class LayerEncoder {
 public:
  LayerEncoder(const Layer& layer, rdb::Spool& spool)
      : header_(layer.header),
        pages_(layer.bits.page_count()),
        pages_per_piece_(rdb::units_per_piece(pages_, header_.shape.bytes, spool)) {
    for (size_t page = 0; page < pages_; page += pages_per_piece_) new_bits_.emplace_back(spool);
  }

  [[nodiscard]] bool read(const PagedBits& bits, rdb::ModuleWriter& out) {
    if (is_sparse_layer(header_.shape.bytes, pages_) && is_blank_.size() < pages_) {
      find_blank_pages(bits);
      return false;
    }
    const bool is_sparse = is_sparse_layer(header_.shape.bytes, blank_pages_);
    if (next_page_ == 0) {
      save_layer_shape(header_.shape, out);
      is_sparse ? out.begin_compressed_string(header_.shape.bytes, packed_size_)
                : out.begin_string(header_.shape.bytes);
    }
    const std::string piece = old_piece(bits);
    for (size_t at = 0; at < piece.size(); at += PagedBits::kPageBytes, ++next_page_) {
      const std::string_view page = std::string_view(piece).substr(at, PagedBits::kPageBytes);
      is_sparse ? out.append(compressed_page(page, is_blank_[next_page_])) : out.append(page);
    }
    if (next_page_ < pages_) return false;
    out.write_unsigned(header_.items);
    return true;
  }

  void before_set(const PagedBits& bits, uint64_t position) {
    const uint64_t page = position / 8 / PagedBits::kPageBytes;
    if (position >= header_.shape.bits() || page < next_page_ || bits.test(position)) return;
    new_bits_[page / pages_per_piece_].append(encode_fields(position));
  }

 private:
  // Bits are only ever set, so a page that is blank now was blank at the beginning.
  void find_blank_pages(const PagedBits& bits) {
    const size_t end = std::min(is_blank_.size() + pages_per_piece_, pages_);
    for (size_t page = is_blank_.size(); page < end; ++page) {
      const bool is_blank = bits.is_blank(page);
      is_blank_.push_back(is_blank);
      blank_pages_ += is_blank ? 1 : 0;
      packed_size_ += compressed_page(bits.page(page), is_blank).size();
    }
  }

  [[nodiscard]] std::string old_piece(const PagedBits& bits) {
    const uint64_t offset = next_page_ * PagedBits::kPageBytes;
    std::string piece;
    bits.read(
        offset,
        std::min<uint64_t>(pages_per_piece_ * PagedBits::kPageBytes, header_.shape.bytes - offset),
        piece);
    rdb::Spool::Queue& queue = new_bits_[next_page_ / pages_per_piece_];
    for (std::string positions; !queue.empty(); positions.clear()) {
      queue.take(positions);
      for_each_position(positions, [&](uint64_t position) {
        char& byte = piece[position / 8 - offset];
        byte = static_cast<char>(byte & ~(1 << (position % 8)));
      });
    }
    return piece;
  }

  LayerHeader header_;
  size_t pages_;
  size_t pages_per_piece_;
  std::vector<rdb::Spool::Queue> new_bits_;  // for each piece
  std::vector<bool> is_blank_;
  size_t blank_pages_ = 0;
  uint64_t packed_size_ = 0;
  size_t next_page_ = 0;
};

class FilterEncoder final : public rdb::ValueEncoder {
 public:
  FilterEncoder(const Filter& filter, rdb::Spool& spool) {
    for (const Layer& layer : filter.layers()) layers_.emplace_back(layer, spool);
  }

  [[nodiscard]] bool read(const store::Entry& entry, std::string& out) override {
    rdb::ModuleWriter items(out);
    if (next_ == layers_.size()) {
      items.write_end();
      return true;
    }
    if (layers_[next_].read(bits_of(entry, next_), items)) ++next_;
    return false;
  }

  [[nodiscard]] bool before_change(const store::Entry& entry,
                                   const store::ValueChange& change) override {
    Record record;
    for (FieldReader reader(change.data); !reader.at_end() && reader.get(record);) {
      if (record.kind == Record::Kind::options || record.layer >= layers_.size()) continue;
      if (record.kind != Record::Kind::set_bits) return false;
      for_each_position(record.bytes, [&](uint64_t position) {
        layers_[record.layer].before_set(bits_of(entry, record.layer), position);
      });
    }
    return true;
  }

 private:
  [[nodiscard]] static const PagedBits& bits_of(const store::Entry& entry, size_t layer) {
    return store::record_value<Filter>(entry).layers()[layer].bits;
  }

  std::vector<LayerEncoder> layers_;
  size_t next_ = 0;
};

}  // namespace

std::unique_ptr<rdb::ValueEncoder> begin_encoding(const store::Entry& entry, rdb::Spool& spool,
                                                  std::string& out, rdb::Dialect /*dialect*/) {
  const auto& filter = store::record_value<Filter>(entry);
  rdb::ModuleWriter items(out);
  save_filter_head(filter, items);
  return std::make_unique<FilterEncoder>(filter, spool);
}

}  // namespace quoris::types::bloom
