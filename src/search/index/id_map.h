// IdMap: an ordered map from ids that only grow. It is nearly an array while the ids are dense, and
// its memory is proportional to its size however sparse they become.
//
// A chunk covers 64 pages, and a page 64 ids. Both have a bitmap, and store only what is present.
// A change invalidates all pointers to values.
// Source: Bagwell 2001, "Ideal Hash Trees", the array mapped trie.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "search/doc_id.h"
#include "search/index/footprint.h"

namespace quoris::search {

template <class T>
class IdMap {
 public:
  [[nodiscard]] size_t size() const { return size_; }

  [[nodiscard]] bool empty() const { return size_ == 0; }

  // Does not include what the values own.
  [[nodiscard]] size_t memory() const { return memory_; }

  [[nodiscard]] const T* find(uint64_t id) const {
    const size_t at = chunk_from(id);
    if (!covers(at, id) || !chunks_[at].pages.has(id >> kBits)) return nullptr;
    const Page& page = chunks_[at].pages.get(id >> kBits);
    return page.has(id) ? &page.get(id) : nullptr;
  }

  // REQUIRES: the id is present.
  [[nodiscard]] const T& at(uint64_t id) const {
    return chunks_[chunk_from(id)].pages.get(id >> kBits).get(id);
  }

  // Adds a default value if the id is absent.
  T& operator[](uint64_t id) {
    const size_t at = chunk_from(id);
    if (!covers(at, id)) footprint::insert(chunks_, at, Chunk{id >> kChunkBits, {}}, memory_);
    Page& page = chunks_[at].pages.get_or_add(id >> kBits, memory_);
    if (!page.has(id)) ++size_;
    return page.get_or_add(id, memory_);
  }

  // REQUIRES: the id is present.
  void erase(uint64_t id) {
    const size_t at = chunk_from(id);
    Sparse<Page>& pages = chunks_[at].pages;
    Page& page = pages.items[pages.rank(id >> kBits)];
    --size_;
    page.erase(id, memory_);
    if (page.bits == 0) pages.erase(id >> kBits, memory_);
    if (pages.bits == 0) footprint::erase(chunks_, at, 1, memory_);
  }

  // Returns the first id at or after `from` for which `stops(id, value)` is true, or kEndOfDocs.
  template <class Stops>
  uint64_t scan(uint64_t from, const Stops& stops) const {
    for (size_t at = chunk_from(from); at < chunks_.size(); ++at) {
      const Chunk& chunk = chunks_[at];
      const uint64_t first_page = std::max(from >> kBits, chunk.number << kBits);
      const uint64_t found = chunk.pages.scan(first_page, [&](uint64_t number, const Page& page) {
        return page.scan(std::max(from, number << kBits), [&](uint64_t id, const T& value) {
          return stops(id, value) ? id : kEndOfDocs;
        });
      });
      if (found != kEndOfDocs) return found;
    }
    return kEndOfDocs;
  }

  [[nodiscard]] uint64_t next(uint64_t from) const {
    return scan(from, [](uint64_t, const T&) { return true; });
  }

  // REQUIRES: the map is not empty.
  [[nodiscard]] uint64_t last() const {
    const Chunk& chunk = chunks_.back();
    return chunk.number << kChunkBits | chunk.pages.last() << kBits |
           chunk.pages.items.back().last();
  }

 private:
  static constexpr unsigned kBits = 6;
  static constexpr unsigned kChunkBits = 2 * kBits;
  static constexpr uint64_t kMask = 63;
  static constexpr uint64_t kAll = ~uint64_t{0};

  // Up to 64 items, addressed by the low bits of a number.
  template <class Item>
  struct Sparse {
    uint64_t bits = 0;
    std::vector<Item> items{};

    [[nodiscard]] bool has(uint64_t n) const { return (bits >> (n & kMask) & 1) != 0; }

    [[nodiscard]] size_t rank(uint64_t n) const {
      if (bits == kAll) return n & kMask;
      return static_cast<size_t>(std::popcount(bits & ~(kAll << (n & kMask))));
    }

    [[nodiscard]] uint64_t last() const {
      return kMask - static_cast<uint64_t>(std::countl_zero(bits));
    }

    [[nodiscard]] const Item& get(uint64_t n) const { return items[rank(n)]; }

    Item& get_or_add(uint64_t n, size_t& memory) {
      if (has(n)) return items[rank(n)];
      bits |= uint64_t{1} << (n & kMask);
      return footprint::insert(items, rank(n), Item(), memory);
    }

    void erase(uint64_t n, size_t& memory) {
      footprint::erase(items, rank(n), 1, memory);
      bits &= ~(uint64_t{1} << (n & kMask));
    }

    template <class Visit>
    [[nodiscard]] uint64_t scan(uint64_t from, const Visit& visit) const {
      size_t at = rank(from);
      for (uint64_t rest = bits & kAll << (from & kMask); rest != 0; rest &= rest - 1) {
        const uint64_t n = (from & ~kMask) | static_cast<uint64_t>(std::countr_zero(rest));
        if (const uint64_t found = visit(n, items[at++]); found != kEndOfDocs) return found;
      }
      return kEndOfDocs;
    }
  };

  using Page = Sparse<T>;

  struct Chunk {
    uint64_t number = 0;
    Sparse<Page> pages{};
  };

  [[nodiscard]] bool covers(size_t at, uint64_t id) const {
    return at < chunks_.size() && chunks_[at].number == id >> kChunkBits;
  }

  // Returns the first chunk that does not end before the id. Recent chunks seldom have gaps.
  [[nodiscard]] size_t chunk_from(uint64_t id) const {
    if (chunks_.empty()) return 0;
    const uint64_t number = id >> kChunkBits;
    const size_t guess = chunks_.size() - 1 - (chunks_.back().number - number);
    if (covers(guess, id)) return guess;
    const auto found = std::ranges::lower_bound(chunks_, number, {}, &Chunk::number);
    return static_cast<size_t>(found - chunks_.begin());
  }

  std::vector<Chunk> chunks_;
  size_t size_ = 0;
  size_t memory_ = 0;
};

}  // namespace quoris::search
