// SegmentJournal: what is needed to turn the commands of a segment or a bundle into separate
// requests again. Pure.
//
// It holds encoded requests, not the client's input, so no state of the connection is ever rewound.
// That state can't change within a segment, so the requests' header is stored once. A journal is
// reused, and then allocates nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/attachment.h"
#include "base/byte_chain.h"
#include "routing/plan.h"
#include "routing/remote_request.h"

namespace quoris::server {

class Session;

// Returns true if all replies of the session are sent, and no message has to come between them.
[[nodiscard]] bool may_have_segments(const Session& session);

// Returns false if the command may read other keys than those that it adds.
bool add_declared_keys(const command::Command& command, std::span<const std::string_view> arguments,
                       std::vector<std::string_view>& keys);

class SegmentJournal {
 public:
  struct Entry {
    uint64_t before = 0;  // the partition's change count before the command, and after it
    uint64_t after = 0;
    // The command's reply within the segment's. The bytes in between, such as +QUEUED, are fixed.
    size_t reply_begin = 0;
    size_t reply_end = 0;
    uint32_t content_end = 0;  // set by the journal
    Level write = Level::quorum;
    WriteRank rank = WriteRank::none;
    WriteRank lower_rank = WriteRank::none;
    bool is_read = false;
    bool is_exec = false;
    bool is_watch = false;  // it keeps its versions, so its retry is an empty request
    bool may_retry = true;
    bool may_block = false;
    uint8_t script = 0;  // set by the journal: for a script, its number among them, from 1
  };

  // What the retry of a script needs besides its words.
  struct Script {
    AttachmentPtr body;  // the script that an EVALSHA has found, or null
    ScriptOptions options;
  };

  // The replies of a segment, divided in front of the first -UNCERTAIN.
  struct Assembled {
    ByteChain certain;
    std::string rest;
  };

  // Empties the journal.
  void restart(const Session& session, PartitionIndex partition);
  // Adds a command, or for an EXEC the session's transaction.
  void add(const Entry& entry, Session& session, std::span<const std::string_view> arguments);

  // Adds a script or a function call.
  void add_script(const Entry& entry, Session& session, std::span<const std::string_view> arguments,
                  Script&& script);

  // Lets go of the scripts' bodies. Only restart() may follow.
  void drop_scripts() { scripts_.clear(); }

  [[nodiscard]] std::span<const Entry> entries() const { return entries_; }

  [[nodiscard]] PartitionIndex partition() const { return partition_; }

  [[nodiscard]] const Consistency& levels() const { return levels_; }

  [[nodiscard]] uint32_t writes() const { return writes_; }

  [[nodiscard]] size_t scripts() const { return scripts_.size(); }

  [[nodiscard]] size_t bytes() const { return content_.bytes().size(); }

  [[nodiscard]] size_t memory() const {
    return content_.bytes().capacity() + entries_.capacity() * sizeof(Entry) +
           scripts_.capacity() * sizeof(Script) + user_header_.capacity();
  }

  // Returns a command without content that stands for all entries in the connection's order.
  [[nodiscard]] member::Command summary() const;
  // Returns one request with all entries. The deadline is for its blocking pops, if it has any.
  // REQUIRES: none is an EXEC.
  [[nodiscard]] member::Command bundle(int64_t pop_deadline_ms = 0) const;
  [[nodiscard]] member::Command command_at(size_t index) const;

  // Takes the replies of the entries from `first` to the last response out of `original`, which
  // begins with them. Each is replaced by its entry's response, unless that is empty.
  [[nodiscard]] Assembled assemble(ByteChain& original, size_t first, Responses responses) const;

 private:
  RemoteRequestWriter content_;  // the header, and the rest of each entry's request
  std::vector<Entry> entries_;
  std::vector<Script> scripts_;
  std::string user_header_;  // the header for scripts, if ACL rules restrict the connection's user
  size_t header_bytes_ = 0;
  uint64_t connection_ = 0;
  uint32_t writes_ = 0;
  PartitionIndex partition_{0};
  Consistency levels_;
  bool is_strict_ = false;
};

}  // namespace quoris::server
