// Printer: writes values as JSON text, with the escapes and digits that RedisJSON prints.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/breath.h"
#include "types/json/document/value.h"
#include "types/json/errors.h"
#include "types/json/limits.h"
#include "types/json/text/output.h"

namespace quoris::types::json {

// The options of JSON.GET.
struct Layout {
  std::string_view indent = {};
  std::string_view newline = {};
  std::string_view space = {};
};

class Printer {
 public:
  explicit Printer(Breath& breath, const Layout& layout = {}, MemoryGuard* memory = nullptr)
      : breath_(breath),
        layout_(layout),
        claim_(memory),
        is_minified_(layout.indent.empty() && layout.newline.empty() && layout.space.empty()) {}

  void value(Value value);

  // These print an array or an object that is in no document. Each item is one call of element()
  // or member(), followed by its value.
  void open(Kind kind);
  void element();
  void member(std::string_view name);
  void close(Kind kind);

  // For a caller that prints a value in pieces: a part of a string, and punctuation.
  void escaped(std::string_view text);

  void verbatim(std::string_view text) { out_.append(text); }

  // Printing stops soon after this becomes true, and the text is then incomplete.
  [[nodiscard]] bool is_too_large() {
    return out_.size() > kReplyBytesMax || !claim_.grow_to(out_.size());
  }

  // The error to reply with if the text is too large.
  [[nodiscard]] const char* error() const {
    return claim_.is_refused() ? kNoMemoryForCommand : errors::kReplyTooLarge;
  }

  [[nodiscard]] std::string_view text() const { return out_.view(); }

  void clear() { out_.clear(); }

 private:
  void string(std::string_view text);
  void short_run(std::string_view run, Kind container);
  void items(Items all, Kind container);
  void slots(const Container& container);
  void new_line();

  Breath& breath_;
  Layout layout_;
  MemoryClaim claim_;
  bool is_minified_;
  bool is_first_ = false;  // the innermost open container has no item yet
  size_t depth_ = 0;
  Output out_;
};

}  // namespace quoris::types::json
