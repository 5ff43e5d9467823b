// Side: the source or the target of a copy, with a feed from each of its masters.
//
// Invariant: unless is_blind(), each selected key that has changed between listen() and the last poll() was
// marked, or take_gap() has a reason. The exceptions are the consumer groups and IDs of streams,
// and take_padding().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "tools/copy/census.h"
#include "tools/copy/feed.h"
#include "tools/verify/server_keys.h"

namespace quoris::tools::copying {

class Side {
 public:
  enum class Role : uint8_t { source, target };

  Side(Role role, const Client::Edge& edge, const Client::Options& options, KeySelection selection,
       std::function<void()> on_wait);

  // Finds the masters, and takes the first census. Refuses a replica or a standby.
  [[nodiscard]] Status open();

  // Like ServerKeys::scan(), for the keys that match the selection.
  [[nodiscard]] Status scan(DbIndex db, const ServerKeys::PageVisitor& visit,
                            std::string_view type = {});

  // Returns the databases that the selection names, or else those that have keys.
  [[nodiscard]] std::set<DbIndex> selected_databases() const;

  // With patterns, this is the number that open() has found.
  [[nodiscard]] uint64_t selected_keys() const;

  // Replaces the feeds. Errc::unsupported: the side lacks that kind, and now has none.
  [[nodiscard]] Status listen(FeedKind kind);

  // Takes a census, and waits for the feeds or replaces them. Fails if the source has lost its
  // keys, or the target evicts. Keeps the selected database.
  [[nodiscard]] Status poll();

  // Polls if the replies since the last poll may have come from another process.
  [[nodiscard]] Status poll_if_disturbed();

  // Gives up keyspace events if they were switched off meanwhile.
  [[nodiscard]] Status confirm_events();

  // Says why changes may have been missed since the last call; empty if none were.
  [[nodiscard]] std::string take_gap();

  // Returns whether the source may have created or extended strings with zeros since the last call.
  // Redis does that without a notification if OVERFLOW FAIL stops all writes of a BITFIELD.
  [[nodiscard]] bool take_padding() { return std::exchange(may_have_padded_, false); }

  // Waits until a further flush would be announced.
  void await_flush_interval() const;

  // Returns whether changes can be missed without a gap.
  [[nodiscard]] bool is_blind() const;

  // Returns a name that no application uses.
  [[nodiscard]] std::string probe_key(uint64_t number) const;

  // Adds the side's name to an error.
  [[nodiscard]] Status named(const Status& status) const;

  [[nodiscard]] std::string_view name() const {
    return role_ == Role::source ? "source" : "target";
  }

  [[nodiscard]] const Client::Edge& edge() const { return entry_.edge(); }

  [[nodiscard]] const KeySelection& selection() const { return selection_; }

  [[nodiscard]] Site& site() { return site_; }

  [[nodiscard]] ServerKeys& keys() { return keys_; }

  [[nodiscard]] Marks& marks() { return marks_; }

  [[nodiscard]] const Census& census() const { return census_; }

 private:
  [[nodiscard]] Status connect();
  [[nodiscard]] Status learn_members(const std::string& cluster_id);
  [[nodiscard]] Status try_poll();
  [[nodiscard]] Result<MasterReport> ask_master(Client& master);
  [[nodiscard]] Status count_keys(Client& master, MasterReport& report);
  [[nodiscard]] Status judge(Census next);
  [[nodiscard]] Status sync_feeds();
  [[nodiscard]] Status probe_events(Client& master, Feed& feed);

  Role role_;
  KeySelection selection_;
  uint64_t matching_keys_ = 0;
  Client entry_;
  Site site_{entry_};
  ServerKeys keys_{site_, /*tries_mget=*/true};
  Marks marks_;
  FeedKind feed_kind_ = FeedKind::none;
  std::map<Client*, Feed> feeds_;
  Census census_;
  std::string_view gap_;  // a literal
  bool may_have_padded_ = false;
  int64_t began_us_;
  uint64_t databases_ = 0;  // how many there are, once count_keys() has asked
  uint64_t disturbances_ = 0;
  size_t overflows_ = 0;
  uint64_t flushes_merge_until_us_ = 0;
  std::string map_version_;
};

}  // namespace quoris::tools::copying
