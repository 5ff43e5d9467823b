// Client: the server, or the cluster by way of any of its nodes, that keys are written to.
//
// Keys go through one connection, many at a time, and are answered in order. What is refused for a
// while (a primary that is away, a node that loads) or lost with a connection is written again, at
// the next address if there are several, until nothing has succeeded for a while. Anything else
// that is refused ends it with an error that names the key, but see skip_refused_keys().
//
// Blocks: each call runs the event loop as long as it waits (Edge::sleep).
// Limits: kKeysMax, kBytesMax.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/byte_chain.h"
#include "base/env.h"
#include "base/host_port.h"
#include "base/left_out.h"
#include "base/transport.h"
#include "resp/reply_parser.h"
#include "store/entry.h"
#include "tools/common/sinks.h"

namespace quoris::tools {

class Client final : private ConnectHandler {
 public:
  // Keys that were sent and not answered yet, and their bytes. More: more memory here and there.
  // Less: nodes that wait for one another are less busy.
  static constexpr size_t kKeysMax = 2'000;
  static constexpr size_t kBytesMax = size_t{4} << 20;

  // A cluster that has lost a node, or restarts one after the other, is back long before.
  static constexpr uint64_t kPatienceUs = 60'000'000;

  // A connection on which nothing is answered is given up. Nodes answer within seconds, if only by
  // an error; but a value of hundreds of megabytes takes its time.
  static constexpr uint64_t kSilenceUs = 30'000'000;

  struct Edge {
    Transport& transport;
    Timers& timers;
    Clock& clock;
    std::function<void()> sleep;  // runs the event loop until wake() is called
    std::function<void()> wake;
    // Why the server refused our certificate on the connection that just ended; else empty.
    std::function<std::string()> take_refusal = [] { return std::string(); };
  };

  struct Options {
    std::vector<HostPort> addresses;     // at least one
    std::string user = {};               // empty: the default one
    std::string password;                // empty: none
    uint64_t patience_us = kPatienceUs;  // each address is tried at least once
    uint64_t silence_us = kSilenceUs;
  };

  // `on_wait` is called now and then while this waits.
  Client(Edge edge, Options options, std::function<void()> on_wait);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // The reply, which may be an error of the server's. REQUIRES: all that was put is settled.
  [[nodiscard]] Result<resp::Value> call(std::span<const std::string_view> words);

  [[nodiscard]] Result<resp::Value> call(std::initializer_list<std::string_view> words) {
    return call(std::span(words.begin(), words.size()));
  }

  // Like call(), but an error of the server's is an error too, and names the command.
  [[nodiscard]] Result<resp::Value> query(std::initializer_list<std::string_view> words);

  // The address that has answered the last call.
  [[nodiscard]] const HostPort& address() const { return options_.addresses[next_address_]; }

  // The database of all that follows. Errors: what the server says. REQUIRES: as call().
  [[nodiscard]] Status select(DbIndex db);

  // From now on a key that the server refuses (too large, no memory, no permission) is added to
  // `left_out`, which outlives this, and no part of its value stays on the server. A server that
  // refuses MULTI or DEL but runs the commands behind it still ends the run.
  void skip_refused_keys(LeftOut& left_out) { left_out_ = &left_out; }

  // Writes the key. `entry` stays as it is until settle().
  [[nodiscard]] Status put(const store::Entry& entry);

  // All that was put has been answered.
  [[nodiscard]] Status settle();

  // Keys that the server has confirmed.
  [[nodiscard]] uint64_t written() const { return written_; }

  // Why keys have to be written again; empty: none has.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  struct Sent {
    const store::Entry* entry = nullptr;  // null: a command of our own
    size_t replies = 1;                   // that are still to come
    size_t bytes = 0;
    std::string error = {};        // the first one
    bool has_changed_key = false;  // one of its commands has run
    bool has_reply = false;
    bool is_first_refused = false;  // of a collection: its MULTI, or its DEL
  };

  // --- ConnectHandler
  [[nodiscard]] std::span<char> read_buffer() override { return buffer_; }

  void on_read(size_t count) override;

  void on_drained() override {}

  void on_connected() override;
  void on_failed(const Error& error) override;
  void on_closed() override;

  [[nodiscard]] Status connect();
  [[nodiscard]] Status greet();
  [[nodiscard]] Result<resp::Value> ask(const std::vector<std::string_view>& words);
  void hang_up(const std::string& why);
  void send(const store::Entry& entry);
  void flush();
  [[nodiscard]] Status wait();
  void sleep_for(uint64_t delay_us);
  void begin_patience();
  void take(resp::Value&& reply);
  void conclude(const Sent& sent);
  [[nodiscard]] Status delete_partial_keys();
  [[nodiscard]] Status give_up() const;

  [[nodiscard]] uint64_t now_us() { return edge_.clock.monotonic_ns() / 1'000; }

  Edge edge_;
  Options options_;
  std::function<void()> on_wait_;
  std::unique_ptr<Stream> stream_;
  bool is_connected_ = false;
  size_t next_address_ = 0;
  DbIndex db_{0};
  resp::ReplyParser parser_;
  ByteChain out_;  // is sent before the next wait
  std::deque<Sent> under_way_;
  size_t bytes_under_way_ = 0;
  std::vector<const store::Entry*> again_;
  LeftOut* left_out_ = nullptr;            // null: a refused key ends the run
  std::vector<std::string> partial_keys_;  // refused after a part was written
  size_t rejected_certificates_ = 0;       // in a row
  resp::Value answer_;                     // to a command of our own
  std::string problem_;                    // the last one, until a key is taken
  std::string refusal_;                    // for good
  std::string breach_;                     // of the protocol: the connection is to be given up
  uint64_t written_ = 0;
  uint64_t succeeded_us_ = 0;  // when a key was last confirmed, or work begun
  uint64_t heard_us_ = 0;      // when anything was
  std::array<char, 64UL * 1024> buffer_{};
};

}  // namespace quoris::tools
