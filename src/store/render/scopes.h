// Scopes that change how effects are rendered. Both do nothing if `text` is null.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "store/render/command_text.h"
#include "store/write/writer.h"

namespace quoris::store {

// Marks effects as expiries or evictions. They need no MULTI, and no Substitution covers them.
class ExpiryScope {
 public:
  explicit ExpiryScope(CommandText* text)
      : text_(text), was_expiring_(text != nullptr && std::exchange(text->is_expiring_, true)) {}

  ~ExpiryScope() {
    if (text_ != nullptr) text_->is_expiring_ = was_expiring_;
  }

  ExpiryScope(const ExpiryScope&) = delete;
  ExpiryScope& operator=(const ExpiryScope&) = delete;

 private:
  CommandText* text_;
  bool was_expiring_;
};

// Renders the effects from its construction to finish() as one command that the caller names. That
// command must have the same effects on every follower, whatever its clock and settings.
class Substitution {
 public:
  Substitution(CommandText* text, DbIndex keyspace) : text_(text), keyspace_(keyspace) {
    if (text == nullptr) return;
    ++text->substitutions_;
    effects_before_ = text->substituted_effects_;
  }

  explicit Substitution(const Writer& writer) : Substitution(writer.text(), writer.db()) {}

  // REQUIRES: finish() was called if there were effects.
  ~Substitution() {
    const bool has_lost_effects = end();
    QUORIS_ASSERT(!has_lost_effects);
  }

  Substitution(const Substitution&) = delete;
  Substitution& operator=(const Substitution&) = delete;

  // Returns the sink for the command, or null if there is nothing to render.
  [[nodiscard]] CommandText* finish() {
    CommandText* const text = text_;
    return end() && text->begin_effect(keyspace_) ? text : nullptr;
  }

  void finish(std::initializer_list<std::string_view> words,
              std::span<const std::string_view> more = {}) {
    if (CommandText* const text = finish()) text->command(words, more);
  }

 private:
  // Returns true if there were effects.
  bool end() {
    CommandText* const text = std::exchange(text_, nullptr);
    if (text == nullptr) return false;
    --text->substitutions_;
    return text->substituted_effects_ != effects_before_;
  }

  CommandText* text_;
  DbIndex keyspace_;
  uint64_t effects_before_ = 0;
};

}  // namespace quoris::store
