// A server and clients that speak TLS over streams in memory, for the tests of this module.
#pragma once

#include <catch2/catch.hpp>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "sim/env/sim_env.h"
#include "tests/cluster/bus/memory_network.h"
#include "tests/tls/certificates.h"
#include "tls/tls_acceptor.h"
#include "tls/tls_transport.h"

namespace quoris::tls::testing {

class KeptLines final : public LogSink {
 public:
  void write(LogLevel, std::string_view line) override { all += std::string(line) + "\n"; }

  [[nodiscard]] bool has(std::string_view part) const {
    return all.find(part) != std::string::npos;
  }

  std::string all;
};

// One side of a connection: keeps what it reads, and what happens to it.
class Talker : public ConnectHandler {
 public:
  std::unique_ptr<Stream> stream;
  std::string read;
  std::string error;  // of the attempt to connect
  bool is_connected = false;
  bool is_full = false;  // reads nothing
  bool has_ended = false;
  bool stays_after_end = false;
  bool is_closed = false;
  int drained = 0;

  void say(std::string_view text) const {
    ByteChain bytes;
    bytes.append(text);
    stream->write(std::move(bytes));
  }

  void on_connected() override { is_connected = true; }

  void on_failed(const Error& why) override {
    error = why.message;
    stream.reset();
  }

  std::span<char> read_buffer() override {
    return is_full ? std::span<char>() : std::span<char>(room_);
  }

  void on_read(size_t count) override { read.append(room_.data(), count); }

  bool on_end() override {
    has_ended = true;
    return stays_after_end;
  }

  void on_drained() override { ++drained; }

  void on_closed() override {
    is_closed = true;
    stream.reset();
  }

 private:
  std::array<char, 5'000> room_{};
};

class World final : public StreamAcceptor {
 public:
  explicit World(const ServerTerms& terms = {}) {
    certificates.make("server");
    certificates.make("client");
    REQUIRE(server_context.load(certificates.options("server")));
    REQUIRE(client_context.load(certificates.options("client")));
    acceptor.emplace(Surroundings{.timers = env.timers(), .reports = reports}, server_context,
                     terms, *this);
    network.listen(kAddress, *acceptor);
  }

  World(const World&) = delete;
  World& operator=(const World&) = delete;

  ~World() override {
    clients.clear();
    served.clear();
    acceptor.reset();
  }

  StreamHandler* accept(std::unique_ptr<Stream> stream) override {
    served.emplace_back().stream = std::move(stream);
    return &served.back();
  }

  void on_unserved() override {}

  Talker& connect(Transport& transport) {
    Talker& client = clients.emplace_back();
    client.stream = transport.connect(kAddress, client);
    return client;
  }

  Talker& connect() { return connect(encrypted); }

  // Until nothing happens any more, what was put off included; but no deadline passes.
  void run() {
    int idle = 0;
    for (int rounds = 0; rounds < 100'000; ++rounds) {
      bool moved = network.deliver();
      moved |= network.deliver_ends();
      env.timers().advance(1);
      idle = moved ? 0 : idle + 1;
      if (idle > 1) return;  // what a timer began has moved, too
    }
    FAIL("it never ends");
  }

  static inline const HostPort kAddress{"server", 6380};

  sim::SimEnv env{1};
  KeptLines lines;
  Log log{lines};
  Reports reports{log, env.clock()};
  Certificates certificates;
  TlsContext server_context;
  TlsContext client_context;
  bus::testing::MemoryNetwork network;
  std::optional<TlsAcceptor> acceptor;
  TlsTransport encrypted{
      {.timers = env.timers(), .reports = reports}, client_context, network.transport("client")};
  std::list<Talker> served;
  std::list<Talker> clients;
};

}  // namespace quoris::tls::testing
