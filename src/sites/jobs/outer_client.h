// OuterClient: sends commands to another server, once, and gives its answers.
//
// Limits: `timeout_ms` without a sign of life ends it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/transport.h"
#include "resp/reply_parser.h"

namespace quoris::server {

class OuterClient final : private ConnectHandler {
 public:
  struct Request {
    HostPort to;
    uint64_t timeout_ms = 0;
    std::string commands;
    size_t count = 0;  // of them
  };

  struct Outcome {
    bool was_refused = false;  // there is nobody
    bool was_connected = false;
    bool is_whole = false;  // there is an answer to each command
    std::vector<resp::Value> answers;
  };

  // `on_end` is called once, never from within the constructor; this may not be destroyed within.
  OuterClient(Transport& transport, Timers& timers, Request request,
              std::function<void(Outcome& outcome)> on_end);
  ~OuterClient() override;
  OuterClient(const OuterClient&) = delete;
  OuterClient& operator=(const OuterClient&) = delete;

 private:
  [[nodiscard]] std::span<char> read_buffer() override { return buffer_; }

  void on_read(size_t count) override;

  void on_drained() override { wait(); }

  void on_connected() override;

  void on_failed(const Error& /*error*/) override {
    outcome_.was_refused = true;
    end();
  }

  void on_closed() override { end(); }

  void wait();
  void end();

  Timers& timers_;
  Request request_;
  std::function<void(Outcome&)> on_end_;
  std::unique_ptr<Stream> stream_;  // null: it is over
  size_t unsent_ = 0;               // at the last look
  resp::ReplyParser parser_;
  Outcome outcome_;
  TimerId timer_{0};
  std::array<char, 16UL * 1024> buffer_{};
};

}  // namespace quoris::server
