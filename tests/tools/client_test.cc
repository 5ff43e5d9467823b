// Keys on their way to a server that answers as the test says.
#include "tools/common/client.h"

#include <catch2/catch.hpp>
#include <map>
#include <utility>

#include "rdb/file_writer.h"
#include "rdb/value_writer.h"
#include "resp/request_reader.h"
#include "tests/fails_with.h"
#include "tests/persistence/snapshot_bench.h"
#include "tools/backup/archive.h"
#include "tools/backup/source.h"
#include "tools/common/filler.h"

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

  KeySource keys() {
    return [this](const KeyVisitor& visit) {
      return read_keyspace(DbIndex{0}, bench.store.db(DbIndex{0}), visit);
    };
  }

  Status put_all(const KeySource& source) {
    const Status status = source([this](SourceKey&& key) { return writer.put(std::move(key), 0); });
    return status ? writer.settle() : status;
  }

  Status put_all() { return put_all(keys()); }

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
  KeyWriter writer{target};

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
  CHECK(bench.writer.written() == TargetBench::kKeys);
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
  CHECK_THAT(done.error().message, Catch::Contains("no progress for 60 s"));
  const uint64_t took_us = (bench.bench.env.clock().monotonic_ns() - begun_ns) / 1'000;
  CHECK(took_us >= Client::kPatienceUs);
  CHECK(took_us < 2 * Client::kPatienceUs);
}

TEST_CASE("target: a value in parts starts over after a failure in its middle", "[restore]") {
  std::vector<std::string> items;
  std::string value(1, '\1');  // a list
  rdb::append_length(value, 100);
  for (char i = 0; i < 100; ++i) rdb::append_string(value, items.emplace_back(100'000, i));
  rdb::FileWriter dump("7.0.0");
  dump.add(DbIndex{0}, "list", -1, value);
  dump.end();
  std::string file;
  ArchiveWriter archive([&file](std::string_view bytes) {
    file += bytes;
    return ok();
  });
  REQUIRE(archive.add(dump.take()));
  REQUIRE(archive.finish({.keys = 1}));

  TargetBench bench;
  std::vector<std::string> list;
  size_t pushes = 0;
  bench.server.answer = [&](const FakeServer::Command& command) -> std::string {
    if (command[0] == "DEL") list.clear();
    if (command[0] != "RPUSH") return ":1\r\n";
    if (++pushes == 20) return "-UNCERTAIN\r\n";
    if (pushes == 80) return {};
    list.insert(list.end(), command.begin() + 2, command.end());
    return ":1\r\n";
  };
  REQUIRE(bench.put_all(Archive::open({.bytes = file})->keys()));
  CHECK((list == items));
  CHECK(bench.server.connections == 2);
}

TEST_CASE("target: missing keys are a failure unless other clients explain them", "[restore]") {
  const auto outcome = [](const std::string& later_info) {
    TargetBench bench;
    bench.server.answer = [&](const FakeServer::Command& command) -> std::string {
      if (command[0] == "DUMP") return "$-1\r\n";
      if (command[0] != "INFO") return bench.take(command);
      const std::string info = "\r\n" + (bench.has_all() ? later_info : "connected_clients:1");
      return "$" + std::to_string(info.size()) + "\r\n" + info + "\r\n";
    };
    std::string last_line;
    const LineSink print = [&last_line](std::string_view line) { last_line = line; };
    OutcomeCheck check(bench.target);
    REQUIRE(check.begin());
    REQUIRE(bench.put_all());
    const Status done = check.verify(bench.keys(), print);
    return done ? last_line : "failed: " + done.error().message;
  };
  CHECK(outcome("total_connections_received:1").starts_with("WARNING: the target differs in 50"));
  CHECK(outcome("") == "failed: the target differs in 50 of 50 keys, and had no other client");
  CHECK(outcome("run_id:new") == "failed: the target lacks 50 of 50 keys: a:1 has restarted");
  CHECK_THAT(outcome("evicted_keys:7"), Catch::Contains("lacks 50 of 50 keys: a:1 has evicted 7"));
}

TEST_CASE("backup source: a restart needs consent to follow another cluster", "[restore]") {
  fails_with("loss: a restarted backup follows any source");
  const auto accepts = [](const std::string& earlier_id, const std::string& consent) {
    TargetBench bench;
    bench.server.answer = [](const FakeServer::Command& command) {
      return command[0] == "INFO" ? "$18\r\n\r\ncluster_id:new\r\n\r\n" : "*0\r\n";
    };
    const BackupEnvironment environment{.disk = bench.bench.env.disk(),
                                        .edge = bench.target.edge(),
                                        .standard_output = {},
                                        .settings = {},
                                        .print = {}};
    BackupOptions options;
    options.server.client.addresses = {{.host = "a", .port = 1}};
    options.is_data_only = true;
    options.new_source = consent;
    BackupSource source(environment, options);
    source.resume({.cluster_id = earlier_id});
    Manifest manifest;
    return source.read_metadata(manifest).has_value();
  };
  CHECK(accepts("new", ""));
  CHECK(accepts("old", "new"));
  CHECK_FALSE(accepts("old", ""));
  CHECK_FALSE(accepts("old", "another"));
}

}  // namespace
}  // namespace quoris::tools::restore
