// AttachmentDictionary: the attachments that have been sent through one direction of a Pipe.
//
// An attachment is defined once, and later requests carry only its index. Each end of the pipe has
// a dictionary. The pipe delivers definitions and requests exactly once and in order, so an index
// means the same at both ends. When the sender's dictionary is full it starts again at index 0,
// which empties the receiver's too. Both are reset with their pipe.
//
// Pure. docs/internals/requests.md, "Scripts".
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <unordered_map>

#include "base/attachment.h"
#include "cluster/data/transport/messages.h"

namespace quoris::data {

class AttachmentDictionary {
 public:
  // The receiver enforces these limits too, so they are part of the protocol.
  static constexpr size_t kEntriesMax = 1024;
  static constexpr size_t kBytesMax = size_t{2} << 20;

  using Define = std::function<void(AttachmentDefinition)>;

  // --- the sender -------------------------------------------------------------------------------
  // Returns true if the attachments of one request fit into an empty dictionary.
  [[nodiscard]] static bool can_hold(const Attachments& attachments);

  // Replaces the request's attachments by indexes. `define` must send each definition at once, and
  // the request must follow before the next call. REQUIRES: can_hold(request.attachments).
  [[nodiscard]] RequestWithAttachments encode(Request request, const Define& define);

  // --- the receiver. Both return false if the message is malformed. ------------------------------
  [[nodiscard]] bool on_definition(AttachmentDefinition definition);
  // Fills the request's attachments from its indexes.
  [[nodiscard]] bool decode(RequestWithAttachments& request) const;

  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  [[nodiscard]] bool has_room_for(const Attachments& attachments) const;
  void add(AttachmentPtr attachment);

  Attachments entries_;
  std::unordered_map<std::string_view, uint32_t> indexes_;  // the index of each name in entries_
  size_t bytes_ = 0;
};

}  // namespace quoris::data
