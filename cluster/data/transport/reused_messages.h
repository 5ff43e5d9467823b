// ReusedMessages: decodes the messages that every request needs into objects that are used again,
// so that their strings and vectors need no allocation. Pure.
#pragma once

#include <cstddef>

#include "base/field_codec.h"
#include "cluster/data/transport/messages.h"

namespace quoris::data {

// Each method reads the rest of an item, after its ordinal. It returns null if the item is
// malformed. The message is valid until the method's next call, and the caller may move from it.
class ReusedMessages {
 public:
  // Larger items are not decoded here, because their memory would stay allocated.
  static constexpr size_t kItemBytesMax = 4096;

  [[nodiscard]] Change* change(FieldReader reader) { return read(reader, change_); }

  [[nodiscard, gnu::flatten]] Change* change_with_results(FieldReader reader) {
    // FieldReader would destroy the optional's value, and with it the memory of its vector.
    bool has_results = false;
    if (!reader.get(change_with_results_) || !reader.get(has_results)) return nullptr;
    std::optional<Results>& results = change_with_results_.results;
    if (!has_results) {
      results.reset();
    } else if (!reader.get(results ? *results : results.emplace())) {
      return nullptr;
    }
    return reader.at_end() ? &change_with_results_ : nullptr;
  }

  [[nodiscard]] Request* retryable_request(FieldReader reader) { return read(reader, request_); }

  [[nodiscard]] Answer* answer(FieldReader reader) { return read(reader, answer_); }

  [[nodiscard]] const Acknowledgements* acknowledgements(FieldReader reader) {
    return read(reader, acknowledgements_);
  }

 private:
  template <class Message>
  [[nodiscard, gnu::flatten]] static Message* read(FieldReader reader, Message& message) {
    return reader.get(message) && reader.at_end() ? &message : nullptr;
  }

  Change change_;
  Change change_with_results_;
  RetryableRequest request_;
  Answer answer_;
  Acknowledgements acknowledgements_;
};

}  // namespace quoris::data
