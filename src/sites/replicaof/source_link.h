// SourceLink: the connection to the server whose data this node copies, as one of its
// replicas: PSYNC, the snapshot, then its stream of commands.
//
// What comes is given to a Taker as fast as that has room; the rest waits in the socket. An end,
// for whatever reason, is told once; a new link goes on where this one stood, if the source still
// has what was missed.
//
// A snapshot that would replace data is staged on disk first. Once it has all arrived it is loaded
// to its end, even if the connection is lost.
//
// Invariants: the taker is called outside of the node's turns. Errors: texts for people.
// Limits: a command takes Storage::link_request_max() at most.
// Source: replication.c of Redis 7.0 for what either side says.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/transport.h"
#include "resp/link_frames.h"
#include "resp/reply_parser.h"
#include "sites/replicaof/link_timer.h"
#include "sites/replicaof/site_keys.h"
#include "sites/replicaof/snapshot_loader.h"
#include "sites/replicaof/stream_framer.h"

namespace quoris::server {

class StagedSnapshot;
class Storage;

// A place in a source's stream.
struct StreamPlace {
  std::string id{};  // of the stream; empty: none
  uint64_t offset = 0;
};

// Returns the addresses of the source's nodes from its reply to REPLCONF quoris.
[[nodiscard]] std::vector<HostPort> source_addresses(std::string_view line, const HostPort& dialled,
                                                     std::string_view resolved = {});

inline constexpr std::string_view kFollowsItself =
    "ERR a cluster can't follow itself: that address belongs to one of its members";

// Returns true if a member of this node's cluster announces this address to clients.
[[nodiscard]] bool is_own_cluster_address(Runtime& runtime, const HostPort& address);

class SourceLink final : private ConnectHandler {
 public:
  class Taker : public SnapshotLoader::Taker {
   public:
    [[nodiscard]] virtual bool has_room() = 0;  // for keys
    [[nodiscard]] virtual bool has_room_for_stream() = 0;
    // All that it was given is applied.
    [[nodiscard]] virtual bool is_through() = 0;

    // The source is a Redis of this version. See types/json/path/older_filters.h for the flag.
    virtual void note_version(uint64_t major_version, bool has_older_json) = 0;

    // Returns why the answer to PSYNC is not acceptable, or nothing.
    [[nodiscard]] virtual std::string objection_to(const StreamPlace& offer, bool is_full) = 0;

    // There is data that must survive if the transfer of a snapshot fails.
    [[nodiscard]] virtual bool has_data_to_keep() = 0;
    // Returns the keys to look for in the snapshot, if accepts() has to decide on it.
    [[nodiscard]] virtual std::optional<KeySample> keys_to_find() = 0;
    [[nodiscard]] virtual bool accepts(const KeySample& searched) = 0;
    // Returns false if begin_snapshot() must wait. It is then asked again soon.
    [[nodiscard]] virtual bool prepare_to_load() = 0;
    // Commands follow from `place` on. `snapshot`: if there was one.
    virtual void begin_stream(const StreamPlace& place, const rdb::FileReader* snapshot) = 0;
    virtual void take_piece(StreamPiece&& piece) = 0;
    // The rest of the stream waits while they are being applied.
    virtual void take_users(resp::SourceUsers users) = 0;
    [[nodiscard]] virtual bool is_applying_users() = 0;
    // All keys that have come so far were given.
    virtual void end_share() = 0;

    // Precedes on_ended() if another full sync would fail in the same way.
    virtual void on_unreadable_snapshot(const std::string& why) = 0;
    virtual void on_ended(const std::string& why) = 0;
  };

  struct Options {
    HostPort source;
    std::string user;      // empty: the default one
    std::string password;  // empty: none
    StreamPlace from;      // where to go on; without an id: from the beginning
    bool asks_for_failover = false;
    bool has_alternatives = false;  // other nodes can serve the stream, so silence ends it sooner
    std::string server_name{};      // that its certificate must have; empty: the host of `source`
  };

  // What the handshake tells.
  struct Peer {
    bool is_quoris = false;
    std::vector<HostPort> addresses{};  // of its cluster, sorted; none if a proxy is in between
  };

  SourceLink(Runtime& runtime, Storage& storage, Transport& transport, Options options,
             Taker& taker);
  ~SourceLink() override;
  SourceLink(const SourceLink&) = delete;
  SourceLink& operator=(const SourceLink&) = delete;

  // The taker has got on. REQUIRES: no turn runs.
  void go_on();

  // Called once a second.
  void tick();

  void acknowledge(uint64_t offset);

  [[nodiscard]] const Peer& peer() const { return peer_; }

  // Returns what the source's snapshot lacks by its own account, or an empty string.
  [[nodiscard]] const std::string& missing_at_source() const { return missing_at_source_; }

  enum class State : uint8_t { connecting, greeting, waiting, snapshot, settling, stream, ended };

  [[nodiscard]] State state() const { return state_; }

  // A snapshot is being given to the taker, or is about to be.
  [[nodiscard]] bool is_loading() const;

  // Returns how many bytes the node lacks for the write that is arriving. The link waits for them.
  [[nodiscard]] uint64_t memory_shortage() const;

  // Returns true if the result of the awaited write would fit as a part of a full sync.
  [[nodiscard]] bool would_fit_in_parts() const;

  [[nodiscard]] uint64_t heard_ns() const { return heard_ns_; }

  // Of the snapshot. `total` is 0 where the source doesn't know it either.
  struct Progress {
    uint64_t read = 0;
    uint64_t total = 0;
  };

  [[nodiscard]] const Progress& progress() const { return progress_; }

 private:
  // --- ConnectHandler
  [[nodiscard]] std::span<char> read_buffer() override;
  void on_read(size_t count) override;

  void on_drained() override {}

  void on_connected() override;

  void on_failed(const Error& error) override { disconnect(error.message); }

  void on_closed() override { disconnect("the connection was closed"); }

  void say(std::span<const std::string_view> words);
  void send_psync();
  void end_greeting();
  void fail(const std::string& why);
  void fail_snapshot(const Error& error);
  void disconnect(const std::string& why);

  void take_line(std::string_view line);
  void take_identity(std::string_view line);
  void take_answer(std::string_view line);
  void take_hello(std::string_view line);
  void take_psync_answer(std::string_view line);
  void take_header(std::string_view line);
  void take_snapshot(std::string_view bytes);
  // The snapshot has come as a whole.
  [[nodiscard]] bool is_all_there() const;
  void read_keys();
  void end_snapshot();
  void begin_stream();
  void take_stream(std::string_view bytes);
  void take_commands(std::string_view bytes);
  [[nodiscard]] bool wants_more() const;

  Runtime& runtime_;
  Storage& storage_;
  Options options_;
  Taker& taker_;
  std::unique_ptr<Stream> stream_;  // null: the connection is lost
  std::string disconnected_;        // why it was lost while a staged snapshot loads
  LinkTimer timer_;
  Peer peer_;
  State state_ = State::connecting;
  bool has_stopped_ = false;  // reading
  uint64_t heard_ns_ = 0;
  std::deque<std::vector<std::string>> greetings_;  // unanswered; PSYNC follows the last answer
  std::string line_;
  resp::ReplyParser hello_;
  size_t hello_bytes_ = 0;
  StreamPlace place_;

  // The snapshot.
  std::unique_ptr<StagedSnapshot> staged_;  // null: it is loaded as it arrives
  std::unique_ptr<SnapshotLoader> loader_;
  Progress progress_;
  std::string missing_at_source_;
  std::string mark_;   // what stands behind it, if its length isn't known
  std::string tail_;   // the last bytes that came, as many as the mark has
  std::string ahead_;  // what came behind it, or behind users that are being applied

  std::optional<resp::LinkFrameReader> frames_;  // if the source has agreed to send frames
  StreamFramer framer_;
  bool has_frequent_pings_ = false;  // not if a Quoris standby relays the stream of a Redis
  std::array<char, 64UL * 1024> buffer_{};
};

}  // namespace quoris::server
