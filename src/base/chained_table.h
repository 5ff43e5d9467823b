// ChainedTable: an intrusive hash table, which allocates nothing for an element.
//
// Node has a member `Node* next_in_table` and a method `uint64_t table_hash() const`, whose low
// bits choose the bucket. The table does not own its nodes, and can't be iterated. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace quoris {

template <class Node>
class ChainedTable {
 public:
  [[nodiscard]] size_t size() const { return size_; }

  // Returns a node with this hash that matches, or null.
  template <class Predicate>
  [[nodiscard]] Node* find(uint64_t hash, const Predicate& matches) const {
    Node* node = buckets_[bucket_of(hash)];
    while (node != nullptr && !matches(*node)) node = node->next_in_table;
    return node;
  }

  void insert(Node& node) {
    if (++size_ > buckets_.size() / 2) resize(buckets_.size() * 2);
    link(node);
  }

  // REQUIRES: the node is in the table.
  void erase(Node& node) {
    Node** link = &buckets_[bucket_of(node.table_hash())];
    while (*link != &node) link = &(*link)->next_in_table;
    *link = node.next_in_table;
    if (--size_ == 0 && buckets_.size() > kKeptBuckets) resize(kKeptBuckets);
  }

 private:
  static constexpr size_t kFirstBuckets = 16;
  static constexpr size_t kKeptBuckets = 8192;

  [[nodiscard]] size_t bucket_of(uint64_t hash) const { return hash & (buckets_.size() - 1); }

  void link(Node& node) {
    node.next_in_table = std::exchange(buckets_[bucket_of(node.table_hash())], &node);
  }

  void resize(size_t count) {
    for (Node* node : std::exchange(buckets_, std::vector<Node*>(count))) {
      while (node != nullptr) link(*std::exchange(node, node->next_in_table));
    }
  }

  std::vector<Node*> buckets_ = std::vector<Node*>(kFirstBuckets);  // a power of two
  size_t size_ = 0;
};

}  // namespace quoris
