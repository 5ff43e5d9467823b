// FollowingMembers: three members that follow a source, which the test plays.
#pragma once

#include <array>
#include <catch2/catch.hpp>
#include <string>

#include "tests/server/cluster/inline_client.h"
#include "tests/server/replica_source.h"

namespace quoris::server::replica_test {

inline constexpr size_t kHome = 1;
inline constexpr uint64_t kFirstOffset = 1000;

// The nodes use these connections until they are destroyed.
struct SourcePerNode {
  std::array<Source, 3> sources;
};

class FollowingMembers : public SourcePerNode, public ThreeMembers {
 public:
  explicit FollowingMembers(uint16_t partitions = kPartitions,
                            std::string_view source_kind = "-ERR")
      : ThreeMembers(0, partitions), kind_(source_kind) {
    for (size_t i = 0; i < 3; ++i) machine(i).edge().outgoing = &sources[i];
    REQUIRE(ask(kHome, {"REPLICAOF", "source", "6379"}) == "+OK\r\n");
    REQUIRE(await_psync() == psync("?", -1));
  }

  static std::string psync(std::string_view id, int64_t offset) {
    return TestClient::request_of({"PSYNC", id, std::to_string(offset)});
  }

  // Answers the handshake of the next node that connects, and returns its PSYNC.
  std::string await_psync() {
    const auto has_connected = [this] {
      for (holder = 0; holder < 3; ++holder) {
        if (sources[holder].connections > accepted_[holder]) return true;
      }
      return false;
    };
    REQUIRE(run_until(has_connected, 20'000));
    accepted_[holder] = sources[holder].connections;
    return sources[holder].greet(*this, kind_);
  }

  void advance_ms(uint64_t ms) { run(ms); }

  void say(std::string_view bytes) { sources[holder].say(*this, bytes); }

  void copy(const std::string& file) {
    say(fmt::format("+FULLRESYNC {} {}\r\n${}\r\n{}", kId, kFirstOffset, file.size(), file));
    await_stream();
  }

  void write(std::initializer_list<std::string_view> words) {
    stream += TestClient::request_of(words);
    say(TestClient::request_of(words));
  }

  // Sends the commands in one piece, so that the link can batch them.
  void write_all(const std::string& commands, int times = 1) {
    const size_t begin = stream.size();
    for (int i = 0; i < times; ++i) stream += commands;
    say(stream.substr(begin));
  }

  // Ends the connection, and begins a full sync on the next one.
  void offer_snapshot(size_t size, std::string_view id = kMark) {
    sources[holder].hang_up();
    await_psync();
    say(fmt::format("+FULLRESYNC {} {}\r\n${}\r\n", id, kFirstOffset, size));
  }

  void fill_memory(size_t node) {
    machine(node).host().heap_bytes = size_t{1} << 30;
    machine(node).set("maxmemory", "10");
  }

  bool shows(size_t node, const std::string& field) {
    return has(ask(node, {"INFO", "replication"}), field);
  }

  void await_stream() {
    const std::string offset = fmt::format("slave_repl_offset:{}\r", kFirstOffset + stream.size());
    REQUIRE(run_until([&] {
      const std::string info = ask(holder, {"INFO", "replication"});
      return has(info, offset) && has(info, "master_link_status:up");
    }));
  }

  // The holder then stores the stream, but applies none of it.
  ClientPause& pause_holder() {
    ClientPause& pause = machine(holder).node().connections().client_pause();
    pause.begin(Pause::write, machine(holder).node().runtime().now_ms() + 60'000);
    return pause;
  }

  void await_stored() {
    const std::string offset =
        fmt::format("slave_stored_repl_offset:{}\r", kFirstOffset + stream.size());
    REQUIRE(run_until([&] { return shows(holder, offset); }));
  }

  // Returns the offset from which the next node asks to continue.
  uint64_t await_resume() {
    const std::string request = await_psync();
    REQUIRE(has(request, kId));
    return std::stoull(request.substr(request.rfind('\n', request.size() - 2) + 1)) - 1;
  }

  size_t holder = kHome;
  std::string stream;  // since the snapshot

 private:
  std::string_view kind_;
  std::array<int, 3> accepted_{};
};

}  // namespace quoris::server::replica_test
