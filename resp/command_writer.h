// Commands as a client sends them, and how many replies they get.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/byte_chain.h"
#include "base/command_sink.h"
#include "resp/reply_writer.h"

namespace quoris::resp {

class CommandWriter final : public CommandSink {
 public:
  explicit CommandWriter(ByteChain& out) : writer_(out, Protocol::resp2) {}

  void begin(std::string_view name, size_t arguments) override {
    writer_.array(1 + arguments);
    writer_.bulk(name);
    ++commands_;
  }

  void word(std::string_view word) override { writer_.bulk(word); }

  [[nodiscard]] size_t commands() const { return commands_; }

 private:
  ReplyWriter writer_;
  size_t commands_ = 0;
};

}  // namespace quoris::resp
