// CommandSink: receives Redis commands word by word, for a connection or for the journal.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <span>
#include <string_view>

namespace quoris {

class CommandSink {
 public:
  virtual ~CommandSink() = default;

  // Begins a command. `arguments` calls of word() follow.
  virtual void begin(std::string_view name, size_t arguments) = 0;
  virtual void word(std::string_view word) = 0;

  // Writes a whole command, which consists of `words` and `more`.
  void command(std::initializer_list<std::string_view> words,
               std::span<const std::string_view> more = {}) {
    begin(*words.begin(), words.size() - 1 + more.size());
    for (const std::string_view each : std::span(words).subspan(1)) word(each);
    for (const std::string_view each : more) word(each);
  }
};

}  // namespace quoris
