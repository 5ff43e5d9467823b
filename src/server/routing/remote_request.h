// RemoteRequest: what a client asked, as it travels from the node that the client has reached to
// the primary of the keys, and the same within one node.
//
// Written from views and read as views: a request is copied once, into the message that carries it.
// Layout: kind, flags, the client's address and name, its number and its user if the flags say so,
// then numbers and words, each a varint or a varint and as many bytes. What TRACE runs ends with
// eight bytes more. Both ends are of one cluster, but a reader trusts no length. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "server/runtime/caller.h"

namespace quoris::server {

// Ordinals are on the wire: append only.
enum class RemoteRequestKind : uint8_t {
  command = 1,      // words of one command
  transaction = 2,  // number of watched keys: each key and version; then commands, each its words
  versions = 3,     // number of keys, keys: as WATCH remembers them
  // Of one that may wait: number of the node that asks; 0, or the number behind the type of the
  // values that it waits for, if it waited and stands for its first key only; then as `command`.
  // One that waited and has no words only looks: it runs nothing, and `waits` if the key is empty.
  blocking = 4,
  // One word: writes that were made elsewhere (cluster/member/standalone_keys.h). The reply is
  // empty; if they made no sense it says so.
  writes = 5,
  debug_object = 6,  // a key
  in_sync = 8,       // nothing. The reply is kInSyncReply if all copies of the partition are
  // Two words: a LinkStamp, and a request of the REPLICAOF link. The reply is a LinkAnswer
  // (server/exec/link_protocol.h).
  from_link = 9,
};

inline constexpr std::string_view kInSyncReply = "1";

// The answer to RemoteRequestKind::transaction.
struct TransactionAnswer {
  bool ran = false;                  // one reply for each command; else one for all: null, an error
  std::vector<std::string> replies;  // in the client's protocol

  static constexpr FieldList<&TransactionAnswer::ran, &TransactionAnswer::replies> kFields{};
};

// The answer to RemoteRequestKind::blocking. Behind it stands a WaitAgain
// (server/exec/wait_again.h) if the command is not run again as it was sent.
struct BlockingAnswer {
  bool waits = false;          // there was nothing: no reply
  int64_t timeout_ms = 0;      // as it asked for; 0: for ever
  uint8_t type = 0;            // of the values that it waits for
  std::vector<uint32_t> keys;  // which words of the command name them
  std::string reply;

  static constexpr FieldList<&BlockingAnswer::waits, &BlockingAnswer::timeout_ms,
                             &BlockingAnswer::type, &BlockingAnswer::keys, &BlockingAnswer::reply>
      kFields{};
};

class RemoteRequestWriter {
 public:
  // `user`: whose rules count where it runs. Null: it needs none (server/exec/rights/rights.h), and
  // releases that know no users can read it.
  RemoteRequestWriter(RemoteRequestKind kind, const Caller& caller,
                      const access::User* user = nullptr);

  void number(uint64_t value);
  void word(std::string_view bytes);

  // Their number and each of them.
  void words(std::span<const std::string_view> all) {
    number(all.size());
    for (const std::string_view one : all) word(one);
  }

  [[nodiscard]] std::string take() { return std::move(bytes_); }

 private:
  std::string bytes_;
};

class RemoteRequestReader {
 public:
  explicit RemoteRequestReader(std::string_view bytes);

  // Once something was wrong all further numbers are 0, and words and lists empty.
  [[nodiscard]] bool is_good() const { return is_good_; }

  [[nodiscard]] bool at_end() const { return at_ == end_; }

  [[nodiscard]] RemoteRequestKind kind() const { return kind_; }

  [[nodiscard]] resp::Protocol protocol() const { return protocol_; }

  [[nodiscard]] bool no_touch() const { return no_touch_; }

  [[nodiscard]] std::string_view address() const { return address_; }

  [[nodiscard]] std::string_view name() const { return name_; }

  // Caller::number_for_others().
  [[nodiscard]] uint64_t client() const { return client_; }

  // Whose rules count while it runs, if the client may not do everything.
  [[nodiscard]] const std::optional<std::string_view>& user() const { return user_; }

  // The number that add_trace() has given it; 0: nobody traces it.
  [[nodiscard]] uint64_t trace() const { return trace_; }

  [[nodiscard]] uint64_t number();
  [[nodiscard]] std::string_view word();
  // Replaces what is in `all`.
  void words(std::vector<std::string_view>& all);

 private:
  void read_trace();

  const char* at_;
  const char* end_;
  bool is_good_ = true;
  RemoteRequestKind kind_ = RemoteRequestKind::command;
  resp::Protocol protocol_ = resp::Protocol::resp2;
  bool no_touch_ = false;
  std::string_view address_;
  std::string_view name_;
  uint64_t client_ = 0;
  std::optional<std::string_view> user_;
  uint64_t trace_ = 0;
};

// The node that runs the request is to tell what it sees of it (server/tracing). REQUIRES: it is
// whole and has no such number; trace > 0; its reader knows of them.
void add_trace(std::string& request, uint64_t trace);

}  // namespace quoris::server
