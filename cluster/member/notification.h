// Notification: what one node tells another in passing; it may get lost. Replication carries it,
// and the server knows what it is for.
#pragma once

#include <cstdint>
#include <string>

#include "base/fields.h"

namespace quoris::member {

struct Notification {
  // Ordinals are on the wire: append only. A node closes the link on one that it doesn't know.
  enum class Kind : uint8_t {
    message = 1,        // `text` was published on the channel `subject`
    shard_message = 2,  // ... the shard channel
    filled = 3,         // the key `subject` was filled
    question = 4,       // what is there of the key `subject`? `text`: who asks
    report = 5,         // `text` is the answer to a question
    hot_keys = 6,       // which `subject` keys are used most? `text`: who asks
    traced = 7,         // `text` tells of a request that ran here
    fsync = 8,          // fsync the log and report the positions of the replicas. `text`: who asks
  };

  Kind kind = Kind::message;
  std::string subject;
  std::string text;

  static constexpr FieldList<&Notification::kind, &Notification::subject, &Notification::text>
      kFields{};
};

}  // namespace quoris::member
