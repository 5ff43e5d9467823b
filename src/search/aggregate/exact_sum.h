// ExactSum: a sum of doubles that is rounded only at the end, so the order doesn't matter.
//
// It is a plain double while no addition has to round. Other addends go to a fixed-point number
// that covers all exponents, and stores only the digits that they touch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace quoris {
class FieldReader;
}

namespace quoris::search {

class ExactSum {
 public:
  void add(double number);

  // Rounds to the nearest double, and a tie to the even one.
  [[nodiscard]] double value() const;

  void encode(std::string& out) const;
  // Adds the sum that encode() has written. Returns false if it is malformed.
  [[nodiscard]] bool add_encoded(FieldReader& reader);

  [[nodiscard]] size_t memory() const {
    return wide_ == nullptr ? 0 : sizeof(Wide) + wide_->digits.capacity() * sizeof(int64_t);
  }

 private:
  // Digit i counts units of 2^(24 * (first + i) - 1074). Its other 40 bits collect the carries.
  struct Wide {
    size_t first = 0;
    std::vector<int64_t> digits{};

    void add(double number);
    void add_digit(size_t position, int64_t amount);
    // Returns true if the number is negative. Otherwise all digits are then below 2^24.
    bool carry();
    [[nodiscard]] double round() const;
  };

  [[nodiscard]] Wide& wide();

  double head_ = 0;  // also takes infinities and NaNs
  std::unique_ptr<Wide> wide_;
};

}  // namespace quoris::search
