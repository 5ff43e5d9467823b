// An engine with a host that runs no commands.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "script/engine.h"
#include "tests/script/echo_host.h"

namespace quoris::script {

class ScriptWorld {
 public:
  std::string run(std::string_view body, std::vector<std::string_view> keys = {},
                  std::vector<std::string_view> arguments = {}) {
    const auto script = engine.load(body, false);
    if (!script) return '-' + script.error();
    ByteChain bytes;
    resp::ReplyWriter reply(bytes, protocol);
    engine.run(**script, {.keys = keys, .arguments = arguments, .memory_max = memory_max}, host,
               reply);
    std::string text;
    bytes.copy_to(text);
    return text;
  }

  Engine engine{"7.0.15"};
  EchoHost host;
  resp::Protocol protocol = resp::Protocol::resp2;
  size_t memory_max = SIZE_MAX;
};

}  // namespace quoris::script
