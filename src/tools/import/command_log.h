// A log of commands (appendonly.aof, *.incr.aof), run on a store as Redis would run it at a start.
//
// The clock stands still at the beginning of time, so no key expires while the log is read; the log
// says itself which ones did.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "base/left_out.h"
#include "base/result.h"
#include "command/data_context.h"
#include "command/table.h"
#include "store/store.h"
#include "tools/import/libraries.h"

namespace quoris::tools::importing {

class CommandLog {
 public:
  CommandLog(store::Store& store, Libraries& libraries, Rng& rng, LeftOut& left_out);

  struct Outcome {
    uint64_t commands = 0;
    size_t unfinished = 0;  // bytes at the end that are no whole command, or of an open MULTI
  };

  // Errors name the offset. `step` is called now and then.
  [[nodiscard]] Result<Outcome> run(std::string_view log, const std::function<void()>& step);

  // Sets the major version of the Redis that wrote the log.
  void set_major_version(uint64_t version) { major_version_ = version; }

 private:
  using Words = std::vector<std::string_view>;

  void take(const Words& words);
  void execute(const Words& words);

  store::Store& store_;
  Libraries& libraries_;
  Rng& rng_;
  LeftOut& left_out_;
  command::CommandTable table_;
  command::DataSettings settings_;
  store::KeyspaceStats stats_;
  DbIndex db_{0};
  uint64_t major_version_ = 0;
};

}  // namespace quoris::tools::importing
