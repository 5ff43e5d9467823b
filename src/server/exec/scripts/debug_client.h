// DebugClient: the console of a script's debugger at a client's connection, as redis-cli --ldb
// expects it.
//
// Commands come in as requests do; each answer is an array of simple strings.
//
// Limits: below; a client that takes nothing for kStalledNs counts as gone.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "base/dialog.h"
#include "base/env.h"
#include "base/units.h"
#include "resp/request_reader.h"
#include "script/debugger.h"

namespace quoris::server {

class DebugClient final : public script::DebugConsole {
 public:
  // Longest word of a command, and most of what a client may send at once.
  static constexpr size_t kWordMax = 64UL << 10;
  static constexpr size_t kInputMax = 1UL << 20;
  static constexpr uint64_t kStalledNs = 5 * kNsPerSecond;

  struct Terms {
    Clock& clock;
    // A script that has run for so long may have no end.
    uint64_t overdue_ns = 0;
    // While the client is waited for, `look_around` runs this often: others may need the thread. It
    // returns false if the script is to end.
    int wait_ms = 0;
    std::function<bool()> look_around;
    // Called when a script is overdue whose client is known to have left.
    std::function<void()> on_abandoned = [] {};
  };

  // REQUIRES: `dialog` outlives this.
  DebugClient(Terms terms, Dialog& dialog);

  void show(std::span<const std::string> lines) override;
  [[nodiscard]] Result<Words, std::string> next_command() override;
  [[nodiscard]] bool is_overdue() override;

  void send(std::string_view bytes);

 private:
  // Waits for bytes and parses them. Returns an error as next_command() does.
  [[nodiscard]] Result<Done, std::string> receive();

  Terms terms_;
  Dialog& dialog_;
  resp::RequestReader reader_;
  uint64_t went_on_ns_;  // the script, when the last command had come
  bool is_gone_ = false;
};

}  // namespace quoris::server
