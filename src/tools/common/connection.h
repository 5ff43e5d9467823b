// Connection: one blocking connection to a server. Each call runs the event loop while it waits.
//
// The first failure closes the connection, and all later reads return it. Its code is Errc::io.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/byte_chain.h"
#include "base/env.h"
#include "base/transport.h"
#include "resp/reply_parser.h"

namespace quoris::tools {

struct ClientEnvironment {
  Transport& transport;
  Timers& timers;
  Clock& clock;
  std::function<void()> sleep;  // runs the event loop until wake() is called
  std::function<void()> wake;   // REQUIRES: sleep() is running
  // Why the server refused our certificate on the connection that just ended; else empty.
  std::function<std::string()> take_refusal = [] { return std::string(); };

  void pause(uint64_t delay_us) const;

  [[nodiscard]] uint64_t monotonic_us() const { return clock.monotonic_ns() / 1'000; }

  [[nodiscard]] int64_t wall_ms() const { return clock.wall_us() / 1'000; }
};

class Connection final : private ConnectHandler {
 public:
  // The connection fails once no byte has moved for `silence_us`. The references outlive this.
  Connection(const ClientEnvironment& env, HostPort address, uint64_t silence_us,
             const std::function<void()>& on_wait);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // These bytes are sent before the next wait.
  [[nodiscard]] ByteChain& output() { return output_; }

  void send(std::span<const std::string_view> words);

  void send(std::initializer_list<std::string_view> words) {
    send(std::span(words.begin(), words.size()));
  }

  // Sends the output without waiting.
  void flush();

  // Sends the output if there is much of it, and waits while the socket is far behind.
  void drain();

  // The reply may be an error of the server's.
  [[nodiscard]] Result<resp::Value> receive();

  [[nodiscard]] Result<resp::Value> ask(std::initializer_list<std::string_view> words) {
    send(words);
    return receive();
  }

  // From now on, ASKING precedes each command, and its replies are skipped.
  void prefix_asking() { is_asking_ = true; }

  // From now on, all replies and pushes go to `listener`, also while another connection waits.
  void listen(std::function<void(resp::Value&)> listener) { listener_ = std::move(listener); }

  // Returns false if the connection fails first.
  bool wait_until(const std::function<bool()>& is_done);

  // These read a reply that may be too large for memory. A view is valid until the next call.
  [[nodiscard]] Result<std::string_view> read_first_line();
  [[nodiscard]] Result<std::string_view> read_line();
  [[nodiscard]] Result<std::string_view> read_some(uint64_t size_max);

  [[nodiscard]] bool has_input() const { return read_ < input_.size(); }

  [[nodiscard]] bool is_open() const { return stream_ != nullptr; }

  // The peer speaks another protocol, or a certificate was refused: retrying is pointless.
  [[nodiscard]] bool is_rejected() const { return is_rejected_; }

  // Returns the first failure.
  Error close(std::string_view why);

 private:
  [[nodiscard]] std::span<char> read_buffer() override { return buffer_; }

  void on_read(size_t count) override;

  void on_drained() override { wake(); }

  void on_connected() override {}

  void on_failed(const Error& error) override;
  void on_closed() override;

  void wake();
  void insert_asking();
  void deliver(std::string_view bytes);
  Error reject_protocol(std::string_view received);

  const ClientEnvironment& env_;
  HostPort address_;
  uint64_t silence_us_;
  const std::function<void()>& on_wait_;
  ByteChain output_;
  std::string input_;
  size_t read_ = 0;
  uint64_t received_ = 0;
  resp::ReplyParser parser_;
  Error failure_{Errc::io, {}};
  std::function<void(resp::Value&)> listener_;
  uint64_t bulk_left_ = 0;  // of the argument in which the last flush ended, while asking
  bool is_asking_ = false;
  bool is_waiting_ = false;
  bool is_rejected_ = false;
  std::array<char, 64UL * 1024> buffer_{};
  std::unique_ptr<Stream> stream_;
};

}  // namespace quoris::tools
