#include "types/json/path/regex.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <unordered_map>
#include <utility>
#include <vector>

#include "types/json/path/regex_program.h"

namespace quoris::types::json {

// What anchors need to know about the character on one side of a position.
enum class RegexSide : uint8_t { edge, newline, ascii_word, unicode_word, other };

namespace {

bool anchor_holds(const RegexInstruction& instruction, RegexSide before, RegexSide after) {
  using enum RegexSide;
  const auto is_word = [&instruction](RegexSide side) {
    return side == ascii_word || (side == unicode_word && instruction.is_unicode);
  };
  switch (instruction.anchor) {
    case RegexAnchor::text_start:
      return before == edge;
    case RegexAnchor::text_end:
      return after == edge;
    case RegexAnchor::line_start:
      return before == edge || before == newline;
    case RegexAnchor::line_end:
      return after == edge || after == newline;
    case RegexAnchor::word_boundary:
      return is_word(before) != is_word(after);
    case RegexAnchor::no_word_boundary:
      return is_word(before) == is_word(after);
    case RegexAnchor::word_start:
      return !is_word(before) && is_word(after);
    case RegexAnchor::word_end:
      break;
  }
  return is_word(before) && !is_word(after);
}

}  // namespace

// A deterministic automaton whose states are built when a search first needs them.
class Regex::Automaton {
 public:
  explicit Automaton(RegexProgram program)
      : program_(std::move(program)), visited_(program_.code.size()) {
    const auto needs_words = [](const RegexInstruction& one) {
      return one.anchor >= RegexAnchor::word_boundary;
    };
    if (std::ranges::any_of(program_.code, needs_words)) words_ = CharacterSet::perl('w', true);
    is_anchored_ = !program_.code.empty() && program_.code[0].type == Op::anchor &&
                   program_.code[0].anchor == RegexAnchor::text_start;
    reset();
  }

  bool search(std::string_view text, Budget& budget) {
    constexpr size_t kRunBytesMax = 4096;
    constexpr size_t kCachedBytesPerStep = 8;
    StateId state = kStart;
    while (state >= kStart) {
      size_t run = 0;
      for (const size_t end = std::min(text.size(), kRunBytesMax); run < end; ++run) {
        const auto byte = static_cast<uint8_t>(text[run]);
        if (byte >= kAsciiEnd || states_[state].next[byte] < kStart) break;
        state = states_[state].next[byte];
      }
      text.remove_prefix(run);
      if (!budget.spend(1 + run / kCachedBytesPerStep)) return false;
      state = follow(state, text.empty() ? Character() : Character::take_from(text), budget);
    }
    return state == kMatched;
  }

 private:
  using Op = RegexInstruction::Type;
  using StateId = uint16_t;

  static constexpr StateId kUnknown = 0;
  static constexpr StateId kMatched = 1;
  static constexpr StateId kFailed = 2;
  static constexpr StateId kStart = 3;
  static constexpr size_t kAsciiEnd = 0x80;
  // A larger cache starts afresh. Its bytes cost steps, which bounds all caches of a command.
  static constexpr size_t kCacheBytesMax = 1 << 20;
  static constexpr size_t kCacheBytesPerStep = 2;
  static constexpr size_t kNodeBytes = 64;

  // The previous character, and the sorted instructions that it has led to.
  using Threads = std::pair<RegexSide, std::vector<int32_t>>;

  struct State {
    const Threads* threads = nullptr;  // a key of ids_
    std::array<StateId, kAsciiEnd> next = {};
    StateId at_end = kUnknown;
  };

  void reset() {
    ids_.clear();
    wide_next_.clear();
    states_.resize(kStart);
    cache_bytes_ = 0;
    id_of({RegexSide::edge, {}});
  }

  StateId id_of(Threads threads) {
    const auto [found, is_new] =
        ids_.try_emplace(std::move(threads), static_cast<StateId>(states_.size()));
    if (is_new) {
      states_.push_back({.threads = &found->first});
      cache_bytes_ += sizeof(State) + kNodeBytes + found->first.second.size() * sizeof(int32_t);
    }
    return found->second;
  }

  // A character without bytes is the end of the text.
  StateId& transition(StateId from, const Character& character) {
    if (character.bytes.empty()) return states_[from].at_end;
    if (character.code < kAsciiEnd) return states_[from].next[character.code];
    return wide_next_[uint64_t{from} << 32 | character.code];
  }

  StateId follow(StateId from, const Character& character, Budget& budget) {
    if (const StateId known = transition(from, character); known != kUnknown) return known;
    if (cache_bytes_ > kCacheBytesMax) {
      Threads threads = *states_[from].threads;
      reset();
      from = id_of(std::move(threads));
    }
    const size_t bytes_before = cache_bytes_;
    const StateId to = advance(*states_[from].threads, character, budget);
    if (character.code >= kAsciiEnd) cache_bytes_ += kNodeBytes;
    if (!budget.spend((cache_bytes_ - bytes_before) / kCacheBytesPerStep)) return kFailed;
    return transition(from, character) = to;
  }

  RegexSide side_of(const Character& character, Budget& budget) const {
    if (character.bytes.empty()) return RegexSide::edge;
    if (character.code == '\n') return RegexSide::newline;
    if (!words_.contains(character, budget)) return RegexSide::other;
    return character.code < kAsciiEnd ? RegexSide::ascii_word : RegexSide::unicode_word;
  }

  // Runs all threads over one character. A new thread starts at each position.
  StateId advance(const Threads& threads, const Character& character, Budget& budget) {
    const RegexSide side = side_of(character, budget);
    std::vector<int32_t> next;
    pending_ = threads.second;
    pending_.push_back(0);
    ++round_;
    while (!pending_.empty() && budget.spend(1)) {
      const int32_t at = pending_.back();
      pending_.pop_back();
      if (at == std::ssize(program_.code)) return kMatched;
      if (std::exchange(visited_[static_cast<size_t>(at)], round_) == round_) continue;
      const RegexInstruction& instruction = program_.code[static_cast<size_t>(at)];
      if (instruction.type == Op::character) {
        const CharacterSet& set = program_.sets[static_cast<size_t>(instruction.operand)];
        if (side != RegexSide::edge && set.contains(character, budget)) next.push_back(at + 1);
      } else if (instruction.type == Op::anchor) {
        if (anchor_holds(instruction, threads.first, side)) pending_.push_back(at + 1);
      } else {
        pending_.push_back(at + instruction.operand);
        if (instruction.type == Op::fork) pending_.push_back(at + 1);
      }
    }
    if (side == RegexSide::edge || (is_anchored_ && next.empty())) return kFailed;
    std::ranges::sort(next);
    return id_of({side, std::move(next)});
  }

  RegexProgram program_;
  CharacterSet words_;        // empty unless an anchor needs it
  bool is_anchored_ = false;  // a match can begin only at the start of the text

  std::map<Threads, StateId> ids_;
  std::vector<State> states_;
  std::unordered_map<uint64_t, StateId> wide_next_;  // by state and character beyond ASCII
  size_t cache_bytes_ = 0;

  std::vector<int32_t> pending_;
  std::vector<uint64_t> visited_;  // for each instruction, the last round that has reached it
  uint64_t round_ = 0;
};

Regex::Regex(std::string_view pattern, Budget& budget) {
  if (auto program = compile_regex(pattern, budget)) {
    automaton_ = std::make_unique<Automaton>(std::move(*program));
  }
}

Regex::Regex(Regex&&) noexcept = default;
Regex& Regex::operator=(Regex&&) noexcept = default;
Regex::~Regex() = default;

bool Regex::is_valid() const { return automaton_ != nullptr; }

bool Regex::search(std::string_view text, Budget& budget) const {
  return is_valid() && automaton_->search(text, budget);
}

}  // namespace quoris::types::json
