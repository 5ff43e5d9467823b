// Comparison: compares keys of a file or a server with those of a target server, in batches.
//
// A key that differs is read again a few times, on both sides, before it is reported, because a
// replica may lag. A key or field that expires within the tolerance may be missing on either side.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/keys/source_key.h"
#include "tools/verify/server_keys.h"

namespace quoris::tools {

struct Difference {
  std::string key;
  std::string line;
  bool is_loss = false;  // the target lacks the key, or a part of a large value
};

struct ComparisonOptions {
  int64_t tolerance_ms = 1'000;
  uint64_t rechecks = 3;
  bool allows_extra = false;
  bool needs_exact_times = false;  // if both are servers that report absolute expiry times
  // Sees each key that was read from a source server.
  std::function<void(const std::string&, const Fingerprint&)> on_read = nullptr;
};

class Comparison {
 public:
  // `source` is null if the keys come from a file.
  Comparison(const Client::Edge& edge, ServerKeys* source, ServerKeys& target,
             const ComparisonOptions& options, std::function<void(const Difference&)> report);

  [[nodiscard]] Status add(SourceKey&& key);

  // Compares a key with the source server's. Without one, the key should be missing.
  [[nodiscard]] Status add(DbIndex db, std::string name);

  // Compares and reports the keys that are still queued.
  [[nodiscard]] Status finish();

  [[nodiscard]] uint64_t compared() const { return compared_; }

  [[nodiscard]] uint64_t differences() const { return differences_; }

 private:
  struct Item {
    SourceKey key;  // has its value only if that has field TTLs
    std::optional<uint64_t> size;
    Fingerprint expected;
    Fingerprint found;
    std::string difference;
  };

  struct Queue {
    std::vector<Item> items;
    size_t bytes = 0;

    void push(Item&& item);
    [[nodiscard]] bool is_full(size_t items_max) const;
  };

  [[nodiscard]] Status enqueue(Item&& item);
  [[nodiscard]] Status compare_batch();
  [[nodiscard]] Status recheck();
  // Keeps the items that differ.
  [[nodiscard]] Status compare(std::vector<Item>& items);
  [[nodiscard]] Status compare_in_database(std::span<Item> items);
  [[nodiscard]] std::string describe_difference(const Item& item) const;
  [[nodiscard]] Status compare_timed_fields(Item& item);
  [[nodiscard]] Status compare_timed_part(Client& target, Item& item, const rdb::Value& part,
                                          uint64_t& present);
  [[nodiscard]] bool is_same_time(int64_t expected_ms, int64_t found_ms) const;

  const Client::Edge& edge_;
  ServerKeys* source_;
  ServerKeys& target_;
  ComparisonOptions options_;
  std::function<void(const Difference&)> report_;
  Queue batch_;
  Queue suspects_;
  uint64_t compared_ = 0;
  uint64_t differences_ = 0;
};

}  // namespace quoris::tools
