// Engine: runs Lua scripts in a sandbox, and keeps them compiled under their SHA-1.
//
// It knows no commands, clients or sockets: what a script wants of the server goes to its Host.
//
// Limits: memory of the interpreter while a script runs; the number and size of scripts that
// were only run and never loaded, of which the least recently used are forgotten.
// Invariants: one script runs at a time, and none from within another. What it leaves behind is its
// reply: globals and libraries are read-only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/attachment.h"
#include "base/result.h"
#include "resp/reply_writer.h"
#include "script/host.h"
#include "script/interpreter.h"

namespace quoris::script {

// What a script's first line ("#!lua flags=no-writes,allow-oom") says, as bits.
enum ScriptFlag : uint32_t {
  no_writes = 1U << 0,
  allow_oom = 1U << 1,
  allow_stale = 1U << 2,
  no_cluster = 1U << 3,
  allow_cross_slot_keys = 1U << 4,
  has_flags = 1U << 5,  // there is such a line, so what it doesn't allow is forbidden
};

struct Script {
  AttachmentPtr source;   // named by its SHA-1; requests to other nodes may outlive the script
  std::string_view sha1;  // the name of `source`: 40 lower-case digits
  std::string_view body;  // the bytes of `source`
  size_t memory = 0;      // an upper bound
  uint32_t flags = 0;
  int function = 0;        // its place in the interpreter
  bool is_loaded = false;  // by SCRIPT LOAD: it stays until the next flush

  [[nodiscard]] bool has(uint32_t flag) const { return (flags & flag) != 0; }
};

inline constexpr std::string_view kScriptCacheFull =
    "OOM the script cache is full. Pass values as arguments instead of generating scripts, and "
    "empty the cache with SCRIPT FLUSH";

struct LoadLimits {
  MemoryGuard* guard = nullptr;
  // For the scripts that stay. Those that were only run may take half as much.
  size_t cache_bytes_max = SIZE_MAX;
};

class Engine {
 public:
  // Scripts that EVAL leaves behind, at most.
  static constexpr size_t kRunMax = 500;

  explicit Engine(std::string_view redis_version) : interpreter_(redis_version) {}

  // Compiles a script, if it isn't there yet. The error is a reply's text. The script lives until
  // the next call of load() or flush(), with `stays` until flush().
  [[nodiscard]] Result<const Script*, std::string> load(std::string_view body, bool stays,
                                                        const LoadLimits& limits = {});

  [[nodiscard]] const Script* find_by_body(std::string_view body);

  // The script of 40 digits in any case, or null.
  [[nodiscard]] const Script* find(std::string_view sha1);

  struct Call {
    std::span<const std::string_view> keys;
    std::span<const std::string_view> arguments;
    size_t memory_max = SIZE_MAX;  // of the interpreter
    MemoryGuard* guard = nullptr;
    Debugger* debugger = nullptr;  // null: nobody debugs the script
  };

  // Answers with what the script returns, or why it failed. REQUIRES: no script runs.
  void run(const Script& script, const Call& call, Host& host, resp::ReplyWriter& reply);

  [[nodiscard]] bool is_running() const { return interpreter_.is_running(); }

  // Forgets all scripts. REQUIRES: none runs.
  void flush();

  [[nodiscard]] size_t count() const { return by_sha1_.size(); }

  // Counts the scripts that were run but not loaded.
  [[nodiscard]] size_t run_count() const { return run_.size(); }

  // Returns the number of scripts evicted since the last call.
  [[nodiscard]] uint64_t take_evicted() { return std::exchange(evicted_, 0); }

  // Bytes of the interpreter, and of the scripts' texts.
  [[nodiscard]] uint64_t& random_state() { return interpreter_.random_state(); }

  [[nodiscard]] size_t interpreter_memory() const { return interpreter_.memory(); }

  [[nodiscard]] size_t text_memory() const { return text_memory_; }

 private:
  using Scripts = std::list<Script>;
  using Index = std::unordered_map<std::string_view, Scripts::iterator>;

  void touch(Scripts::iterator script);
  void forget_old(size_t bytes_max);

  Interpreter interpreter_;
  Scripts loaded_;
  Scripts run_;  // only run: the one used last comes first
  Index by_sha1_;
  Index by_body_;
  size_t text_memory_ = 0;
  size_t loaded_memory_ = 0;  // the sums of Script::memory
  size_t run_memory_ = 0;
  uint64_t evicted_ = 0;
};

}  // namespace quoris::script
