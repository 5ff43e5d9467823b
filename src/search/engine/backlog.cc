#include "search/engine/backlog.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "search/admission.h"

namespace quoris::search {
namespace {

// Larger shares save turns, but make rounds longer, and queries wait for those.
size_t writer_share_steps() { return QUORIS_LIMIT("search: tiny shares", kStepsPerMs, size_t{1}); }

constexpr size_t kWriterShareLinks = 16;
// A writer waits for no more links than this, however many replication has added.
constexpr size_t kOwedLinksMax = 1024;
constexpr size_t kWriterAccountsMax = 4096;

}  // namespace

bool Backlog::contains(std::string_view key) const {
  return std::ranges::any_of(marks_, [key](const Mark& mark) { return mark.key == key; });
}

void Backlog::push(std::string_view key, WriterId writer) {
  marks_.push_back({.key = std::string(key), .writer = writer});
  bytes_ += sizeof(Mark) + key.size();
  totals_.bytes += sizeof(Mark) + key.size();
  ++totals_.keys;
  if (round_steps_ > kDebtStepsMax && !QUORIS_PLANTED("search: replication outruns indexing"))
    ++overdue_;
  charge(step_accounts_, writer, steps_per_key_, writer_share_steps());
}

// Larger changes have their own estimate, or are values that no index reads.
void Backlog::note_growth(int64_t bytes) {
  if (bytes > static_cast<int64_t>(kLargeDocumentBytes)) return;
  growth_ = std::max<int64_t>(growth_ + bytes, 0);
  const auto guessed = static_cast<size_t>(static_cast<double>(growth_) * index_bytes_per_byte_);
  totals_.guessed_bytes += guessed - std::exchange(guessed_bytes_, guessed);
}

void Backlog::pop(const Indexed& indexed) {
  constexpr double kAveragedKeyBytes = 4 * kLargeDocumentBytes;
  steps_per_key_ = (7 * steps_per_key_ + indexed.steps) / 8;
  round_steps_ += indexed.steps;
  if (indexed.key_bytes <= kLargeDocumentBytes) {
    const double expected = static_cast<double>(indexed.key_bytes) * index_bytes_per_byte_;
    index_bytes_per_byte_ +=
        (static_cast<double>(indexed.index_bytes) - expected) / kAveragedKeyBytes;
  }
  note_growth(-growth_ / static_cast<int64_t>(size()));
  if (indexed.owed_links > 0) {
    owed_links_ = std::min<uint64_t>(owed_links_ + indexed.owed_links, linked_ + kOwedLinksMax);
    charge(link_accounts_, marks_.front().writer, indexed.owed_links, kWriterShareLinks);
  }
  bytes_ -= sizeof(Mark) + front().size();
  totals_.bytes -= sizeof(Mark) + front().size();
  --totals_.keys;
  marks_.pop_front();
  ++popped_;
  if (size() > 0) return;
  round_steps_ = overdue_ = 0;
  settle(step_accounts_, UINT64_MAX);
}

size_t Backlog::take_overdue() { return std::exchange(overdue_, 0); }

void Backlog::note_linked(size_t count) {
  if (count == 0) return;
  linked_ += std::min<uint64_t>(count, owed_links_ - linked_);
  settle(link_accounts_, linked_);
}

void Backlog::clear() {
  while (size() > 0) pop({});
  note_linked(SIZE_MAX);
}

void Backlog::charge(Accounts& accounts, WriterId writer, size_t amount, size_t share) {
  if (writer == kNoWriter || (accounts.size() >= kWriterAccountsMax && !accounts.contains(writer)))
    return;
  Account& account = accounts[writer];
  account.used += amount;
  account.until = owed_links_;
  if (account.used >= share && !std::exchange(account.is_throttled, true))
    totals_.throttled.insert(writer);
}

void Backlog::settle(Accounts& accounts, uint64_t until) {
  std::erase_if(accounts, [&](const auto& one) {
    if (one.second.until > until) return false;
    if (one.second.is_throttled) totals_.throttled.erase(totals_.throttled.find(one.first));
    return true;
  });
}

}  // namespace quoris::search
