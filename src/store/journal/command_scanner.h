// CommandScanner: finds the commands in a journal's bytes, which may be cut anywhere.
//
// It skips arguments by their lengths, so a value that looks like a command is not taken for one.
// After bytes that are no command, it continues at the next '*'. Memory is constant. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quoris::store {

class CommandScanner {
 public:
  enum class Found : uint8_t { nothing, command, garbage };

  // Consumes `bytes` up to the end of the next finding.
  [[nodiscard]] Found next(std::string_view& bytes);

  // These return the first two words of the command found, each cut to kWordBytesMax.
  [[nodiscard]] std::string_view name() const { return words_[0]; }

  [[nodiscard]] std::string_view argument() const { return words_[1]; }

  [[nodiscard]] bool is_between_commands() const { return state_ == State::type && count_ == 0; }

 private:
  static constexpr size_t kWordBytesMax = 32;

  enum class State : uint8_t { type, length, length_end, word, word_end };

  // Returns false if the byte can't stand here.
  [[nodiscard]] bool step(char byte);

  State state_ = State::type;
  uint64_t length_ = 0;
  uint64_t count_ = 0;  // the command's words; 0 until its first line ends
  uint64_t index_ = 0;
  std::array<std::string, 2> words_;
};

}  // namespace quoris::store
