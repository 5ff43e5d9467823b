// Libraries: functions that are kept by name (FUNCTION LOAD) and called with keys and arguments.
//
// A set of libraries is a value: a change makes a new set, which is tried whole, and adopt() puts
// it in the place of the old one. So whoever keeps the libraries elsewhere can do that in between.
// They have an interpreter of their own. While a library loads it finds nothing but what it needs
// to register its functions.
// Source: redis.io, "Redis functions"; errors as redis-server 7.0.15 has them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "script/engine.h"
#include "script/interpreter.h"

namespace quoris::script {

struct Function {
  std::string name;
  std::optional<std::string> description;
  uint32_t flags = has_flags;  // ScriptFlag
  int place = 0;               // in the interpreter

  [[nodiscard]] bool has(uint32_t flag) const { return (flags & flag) != 0; }
};

struct Library {
  explicit Library(lua_State* home) : lua(home) {}

  ~Library();
  Library(const Library&) = delete;
  Library& operator=(const Library&) = delete;

  lua_State* lua;
  std::string name;
  std::string code;  // with its first line
  std::map<std::string, Function, std::less<>> functions;
};

// By name. Several sets hold the same library while one takes the place of the other.
using LibrarySet = std::map<std::string, std::shared_ptr<const Library>, std::less<>>;

// Of libraries and of functions.
inline constexpr std::string_view kBadLibraryName =
    "ERR Library names can only contain letters, numbers, or underscores(_) "
    "and must be at least "
    "one character long";
[[nodiscard]] bool is_library_name(std::string_view name);

// As the first line of a library's text says. Nothing: it says none that would do.
[[nodiscard]] std::optional<std::string> library_name(std::string_view code);

class Libraries {
 public:
  explicit Libraries(std::string_view redis_version);

  // Puts the library with this text into the set, or returns the error to reply with. REQUIRES: no
  // function runs.
  [[nodiscard]] Result<std::shared_ptr<const Library>, std::string> add(
      LibrarySet& set, std::string_view code, bool replaces, Host& host, size_t memory_max,
      MemoryGuard* guard = nullptr);

  // Puts all of `more` into the set. Returns the error to reply with, or nothing.
  [[nodiscard]] static std::string join(LibrarySet& set, const LibrarySet& more, bool replaces);

  [[nodiscard]] const LibrarySet& all() const { return all_; }

  // REQUIRES: no function runs, and add() or join() has made the set.
  void adopt(LibrarySet set);

  // Null: there is none. Names are the same in any case.
  [[nodiscard]] const Function* find(std::string_view name) const;

  void run(const Function& function, const Engine::Call& call, Host& host,
           resp::ReplyWriter& reply);

  [[nodiscard]] size_t functions() const { return by_name_.size(); }

  // Bytes of the interpreter, and of the texts.
  [[nodiscard]] uint64_t& random_state() { return interpreter_.random_state(); }

  [[nodiscard]] size_t interpreter_memory() const { return interpreter_.memory(); }

  [[nodiscard]] size_t text_memory() const;

 private:
  // Runs the text, which registers functions. Returns an error, or nothing.
  [[nodiscard]] std::string fill(Library& library, std::string_view text, Host& host,
                                 size_t memory_max, MemoryGuard* guard);

  Interpreter interpreter_;
  int loading_globals_ = 0;  // their place in the interpreter
  LibrarySet all_;
  std::map<std::string, const Function*, std::less<>> by_name_;  // in lower case
};

}  // namespace quoris::script
