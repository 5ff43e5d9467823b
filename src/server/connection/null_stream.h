// NullStream: the stream of a session without a connection. It discards all output.
#pragma once

#include <string>
#include <utility>

#include "base/stream.h"

namespace quoris::server {

class NullStream final : public Stream {
 public:
  NullStream(std::string address, bool is_local)
      : address_(std::move(address)), is_local_(is_local) {}

  void write(ByteChain&& bytes) override { bytes.clear(); }

  [[nodiscard]] size_t pending() const override { return 0; }

  [[nodiscard]] size_t unsent() const override { return 0; }

  void pause_reading() override {}

  void resume_reading() override {}

  void close_after_write() override {}

  [[nodiscard]] std::string peer_address() const override { return address_; }

  [[nodiscard]] std::string local_address() const override { return address_; }

  [[nodiscard]] int descriptor() const override { return -1; }

  [[nodiscard]] bool is_local() const override { return is_local_; }

  [[nodiscard]] bool is_unix() const override { return false; }

 private:
  std::string address_;
  bool is_local_;
};

}  // namespace quoris::server
