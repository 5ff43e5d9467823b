// PieceBuffer: collects one piece of a large value for a snapshot, a resync or a copy.
//
// A piece can't end inside an element, so it may be as large as the value. A buffer with an
// overflow passes such a piece on while it is read, and holds only about kHeldBytesMax.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace quoris::store {

struct StringView;

class PieceBuffer {
 public:
  static constexpr size_t kHeldBytesMax = size_t{1} << 20;

  class Overflow {
   public:
    virtual ~Overflow() = default;

    // Receives the piece's next bytes, which begin at `offset` in it and are not empty.
    virtual void on_overflow(size_t offset, std::string_view bytes) = 0;
  };

  // Appends to `held`, which outlives this.
  explicit PieceBuffer(std::string& held, Overflow* overflow = nullptr)
      : held_(held), overflow_(overflow) {}

  void append(std::string_view bytes);
  // Appends the packed form (store/collections/packed_element.h).
  void append_element(const StringView& element);

  // Returns the bytes that have not been passed on, which always include the last one. A few
  // bytes may be appended directly.
  [[nodiscard]] std::string& held() { return held_; }

  [[nodiscard]] size_t size() const { return passed_ + held_.size(); }

  [[nodiscard]] bool has_overflowed() const { return passed_ > 0; }

 private:
  [[nodiscard]] bool can_hold(size_t bytes) const;
  void pass_on(std::string_view bytes);

  std::string& held_;
  Overflow* overflow_;
  size_t passed_ = 0;
};

}  // namespace quoris::store
