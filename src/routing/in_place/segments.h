// Segments: holds the replies of commands that ran in place, with one request for each segment.
//
// At most one segment is *growing*. It has its reply slot, but its replies still lie in the
// session's output, and the coordinator doesn't know it yet. Replies closes it before another
// connection runs, before output is sent, and before its connection opens another slot.
// docs/internals/requests.md, "Segments".
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/table_sizes.h"
#include "cluster/member/contract/segment.h"
#include "routing/in_place/journal.h"
#include "routing/reply_groups.h"
#include "server/connection/replies.h"

namespace quoris::server {

class Driver;
class SharedData;

class Segments final : private Replies::GrowingSlot {
 public:
  struct Stats {
    uint64_t segments = 0;
    uint64_t commands = 0;
    uint64_t expanded = 0;
  };

  // The constructor only stores `shared`, so it may be built later.
  Segments(Replies& replies, Driver& driver, SharedData& shared)
      : replies_(replies), driver_(driver), shared_(shared) {}

  [[nodiscard]] bool is_growing() const { return session_ != nullptr; }

  // These describe the growing segment. REQUIRES: there is one.
  [[nodiscard]] PartitionIndex partition() const { return open_.back().journal.partition(); }

  [[nodiscard]] bool fits(const member::RunResult& result) const { return result_.fits(result); }

  // Starts a segment behind the session's output so far. add() must follow.
  void begin(Session& session, PartitionIndex partition, uint64_t began_ns);
  // Adds a command whose reply ends the session's output. Closes the segment if it is full.
  // `script` is null unless the command is one.
  void add(const SegmentJournal::Entry& entry, const member::RunResult& result,
           std::span<const std::string_view> arguments, SegmentJournal::Script* script);

  void close() { replies_.close_growing_slot(); }

  [[nodiscard]] const Stats& stats() const { return stats_; }

  void report_tables(TableSizes& tables) const { tables.add("open_segments", open_.size()); }

 private:
  struct Open final : member::Segment {
    explicit Open(Segments& segments) : owner(segments) {}

    [[nodiscard]] uint32_t size() const override {
      return static_cast<uint32_t>(journal.entries().size());
    }

    [[nodiscard]] std::vector<member::SegmentEntry> expand() override {
      return owner.expand(*this);
    }

    [[nodiscard]] size_t memory() const { return sizeof(Open) + journal.memory(); }

    Segments& owner;
    std::list<Open>::iterator position;
    SegmentJournal journal;
    SlotId slot;
    ReplyGroups::Handle group;
    uint64_t began_ns = 0;
    uint64_t trace = 0;  // from Tracer::hold()
    size_t cost = 0;     // in the window of open requests
  };

  struct Expansion;
  using ExpansionPtr = std::shared_ptr<Expansion>;  // shared by the callbacks of all entries

  void on_close() override;
  void on_done(Open& segment);
  [[nodiscard]] std::vector<member::SegmentEntry> expand(Open& segment);
  void count_entry(const Open& segment, size_t index, Response& response);
  void on_pop_lost(Open& segment, const ExpansionPtr& expansion, size_t index);
  void on_entry_ended(Open& segment, Expansion& expansion);
  // Returns the replies of the entries before `end` that have not been taken yet.
  [[nodiscard]] SegmentJournal::Assembled take_replies(const Open& segment, Expansion& expansion,
                                                       size_t end);
  void recycle(Open& segment);

  Replies& replies_;
  Driver& driver_;
  SharedData& shared_;
  std::list<Open> open_;
  std::list<Open> spare_;
  size_t spare_bytes_ = 0;
  Stats stats_;

  // --- the growing segment, which is the last of `open_`
  Session* session_ = nullptr;
  member::RunResult result_;
  size_t commands_max_ = 0;
  uint64_t last_command_ = 0;  // as Session::next_command() numbers it
};

}  // namespace quoris::server
