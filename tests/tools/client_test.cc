// Keys on their way to a server that answers as the test says.
#include "tools/common/client.h"

#include <catch2/catch.hpp>
#include <map>
#include <utility>

#include "resp/request_reader.h"
#include "tests/persistence/snapshot_bench.h"

namespace quoris::tools::restore {
namespace {

using persistence::testing::SnapshotBench;

class FakeServer final : public Transport {
 public:
  using Command = std::vector<std::string>;

  // What it says to a command; empty: it closes the connection.
  std::function<std::string(const Command&)> answer;
  bool is_away = false;
  size_t connections = 0;

  std::unique_ptr<Stream> connect(const HostPort& /*to*/, ConnectHandler& handler) override {
    auto stream = std::make_unique<FakeStream>(*this, handler);
    open_ = stream.get();
    is_new_ = true;
    ++connections;
    return stream;
  }

  // Lets one thing happen. False: there is nothing.
  bool step() {
    if (open_ == nullptr) return false;
    FakeStream& stream = *open_;
    if (std::exchange(is_new_, false)) {
      if (is_away) {
        stream.handler.on_failed({Errc::io, "connection refused"});
      } else {
        stream.handler.on_connected();
      }
      return true;
    }
    if (stream.replies.empty()) {
      if (stream.is_closed) stream.handler.on_closed();
      return false;
    }
    const std::span<char> room = stream.handler.read_buffer();
    // In small pieces, as a network may.
    const size_t count = std::min({room.size(), stream.replies.size(), size_t{7}});
    stream.replies.copy(room.data(), count);
    stream.replies.erase(0, count);
    stream.handler.on_read(count);
    return true;
  }

 private:
  struct FakeStream final : Stream {
    FakeStream(FakeServer& owner, ConnectHandler& to) : server(owner), handler(to) {}

    ~FakeStream() override { server.open_ = nullptr; }

    void write(ByteChain&& bytes) override {
      std::string text;
      bytes.copy_to(text);
      REQUIRE(reader.feed(text, {}) == resp::ReadStatus::ok);
      for (const auto& command : reader.commands()) {
        const auto words = reader.arguments(command);
        const std::string reply = server.answer(Command(words.begin(), words.end()));
        is_closed = is_closed || reply.empty();
        if (!is_closed) replies += reply;
      }
      reader.drop(reader.commands().size());
    }

    [[nodiscard]] size_t pending() const override { return 0; }

    [[nodiscard]] size_t unsent() const override { return 0; }

    void pause_reading() override {}

    void resume_reading() override {}

    void close_after_write() override {}

    [[nodiscard]] std::string peer_address() const override { return {}; }

    [[nodiscard]] std::string local_address() const override { return {}; }

    [[nodiscard]] int descriptor() const override { return -1; }

    [[nodiscard]] bool is_local() const override { return true; }

    [[nodiscard]] bool is_unix() const override { return false; }

    FakeServer& server;
    ConnectHandler& handler;
    resp::RequestReader reader;
    std::string replies;
    bool is_closed = false;
  };

  FakeStream* open_ = nullptr;
  bool is_new_ = false;
};

class TargetBench {
 public:
  static constexpr size_t kKeys = 50;

  TargetBench() {
    server.answer = [this](const FakeServer::Command& command) { return take(command); };
    for (size_t i = 0; i < kKeys; ++i) {
      bench.set(DbIndex{0}, "key" + std::to_string(i), std::to_string(i));
    }
  }

  std::string take(const FakeServer::Command& command) {
    if (command[0] == "SET") written[command[1]] = command[2];
    return "+OK\r\n";
  }

  Status put_all() {
    Status status = ok();
    bench.store.db(DbIndex{0}).for_each([&](const store::Entry& entry) {
      status = target.put(entry);
      return status.has_value();
    });
    return status ? target.settle() : status;
  }

  [[nodiscard]] bool has_all() const {
    return written.size() == kKeys && std::ranges::all_of(written, [](const auto& pair) {
             return pair.first == "key" + pair.second;
           });
  }

  SnapshotBench bench;
  FakeServer server;
  std::map<std::string, std::string> written;
  Client target{{.transport = server,
                 .timers = bench.env.timers(),
                 .clock = bench.env.clock(),
                 .sleep =
                     [this] {
                       for (is_awake_ = false; !is_awake_;) {
                         if (!server.step()) bench.env.timers().advance(10'000);
                       }
                     },
                 .wake = [this] { is_awake_ = true; }},
                {.addresses = {{.host = "a", .port = 1}, {.host = "b", .port = 2}}, .password = {}},
                [] {}};

 private:
  bool is_awake_ = false;
};

TEST_CASE("target: what is refused for a while is written again", "[restore]") {
  TargetBench bench;
  size_t refusals = 0;
  bench.server.answer = [&](const FakeServer::Command& command) -> std::string {
    const bool is_for_a_key = command[0] != "ASKING";
    if (is_for_a_key && ++refusals % 3 != 0 && refusals < 100) return "-NOPRIMARY nobody leads\r\n";
    return bench.take(command);
  };
  REQUIRE(bench.put_all());
  CHECK(bench.has_all());
  CHECK(bench.target.written() == TargetBench::kKeys);
  CHECK(bench.server.connections == 1);
}

TEST_CASE("target: what a lost connection has not answered is written again", "[restore]") {
  TargetBench bench;
  size_t commands = 0;
  bench.server.answer = [&](const FakeServer::Command& command) -> std::string {
    if (++commands % 30 == 0) return {};
    return bench.take(command);
  };
  REQUIRE(bench.put_all());
  CHECK(bench.has_all());
  CHECK(bench.server.connections > 1);
}

TEST_CASE("target: what is refused for good ends it and names the key", "[restore]") {
  TargetBench bench;
  bench.server.answer = [&](const FakeServer::Command& command) -> std::string {
    return command[0] == "SET" && command[1] == "key7" ? "-OOM command not allowed\r\n"
                                                       : bench.take(command);
  };
  const Status done = bench.put_all();
  REQUIRE_FALSE(done);
  CHECK(done.error().message == "the key \"key7\" is refused: OOM command not allowed");
}

TEST_CASE("target: a server that stays away is given up, and one that says nothing", "[restore]") {
  TargetBench bench;
  const uint64_t begun_ns = bench.bench.env.clock().monotonic_ns();
  SECTION("away") { bench.server.is_away = true; }
  SECTION("silent") {
    bench.server.answer = [](const FakeServer::Command&) { return std::string("+"); };
  }
  SECTION("refusing") {
    bench.server.answer = [](const FakeServer::Command&) { return std::string("-LOADING\r\n"); };
  }
  const Status done = bench.put_all();
  REQUIRE_FALSE(done);
  CHECK_THAT(done.error().message, Catch::Contains("the target accepted no write for 60 s"));
  const uint64_t took_us = (bench.bench.env.clock().monotonic_ns() - begun_ns) / 1'000;
  CHECK(took_us >= Client::kPatienceUs);
  CHECK(took_us < 2 * Client::kPatienceUs);
}

}  // namespace
}  // namespace quoris::tools::restore
