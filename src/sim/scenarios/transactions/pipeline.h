// Pipeline: commands for one write to a connection, each with the handler of its reply.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/clients/scripted_client.h"

namespace quoris::sim {

class Pipeline {
 public:
  using Handler = std::function<void(const Reply&)>;

  void add(Words command, Handler handler = {});

  // Adds MULTI, the commands and EXEC. The handler gets the reply of EXEC.
  void add_multi(const std::vector<Words>& commands, Handler handler);

  // Adds a script that declares `keys`, runs the commands and replies like EXEC. Scripts of
  // different `variant` have different hashes.
  void add_script(const std::vector<Words>& commands, const Words& keys, uint64_t variant,
                  Handler handler);

  // Adds the commands as a MULTI, or as a script that declares all `keys` or none. Each of these is
  // a barrier in its connection if the keys lie in several partitions.
  void add_atomic(SimRng& rng, const std::vector<Words>& commands, const Words& keys,
                  Handler handler);

  [[nodiscard]] const std::vector<Words>& commands() const { return commands_; }

  // Calls the handlers in order.
  void handle(const Replies& replies) const;

 private:
  std::vector<Words> commands_;
  std::vector<Handler> handlers_;  // by command; may be empty
};

// The words of `first`, then those of `second`.
[[nodiscard]] Words join_words(Words first, const Words& second);

// An EVAL of `source` without its arguments. Each `variant` has a hash of its own.
[[nodiscard]] Words eval_of(std::string_view source, uint64_t variant, const Words& keys);

// A reply in one line: "nil", "7", "OK" or "[a b]".
[[nodiscard]] std::string reply_text(const resp::Value& value);

}  // namespace quoris::sim
