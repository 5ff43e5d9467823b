#include "cluster/data/transport/attachment_dictionary.h"

#include <memory>
#include <utility>

#include "base/assert.h"

namespace quoris::data {

bool AttachmentDictionary::can_hold(const Attachments& attachments) {
  return AttachmentDictionary().has_room_for(attachments);
}

bool AttachmentDictionary::has_room_for(const Attachments& attachments) const {
  size_t entries = entries_.size();
  size_t bytes = bytes_;
  for (const AttachmentPtr& attachment : attachments) {
    if (indexes_.contains(attachment->name)) continue;
    ++entries;
    bytes += attachment->name.size() + attachment->bytes.size();
  }
  return entries <= kEntriesMax && bytes <= kBytesMax;
}

void AttachmentDictionary::add(AttachmentPtr attachment) {
  indexes_.emplace(attachment->name, static_cast<uint32_t>(entries_.size()));
  bytes_ += attachment->name.size() + attachment->bytes.size();
  entries_.push_back(std::move(attachment));
}

RequestWithAttachments AttachmentDictionary::encode(Request request, const Define& define) {
  // Reset a full dictionary now: a reset between two attachments would invalidate earlier indexes.
  if (!has_room_for(request.attachments)) *this = {};
  RequestWithAttachments encoded{std::move(request), {}};
  for (AttachmentPtr& attachment : std::exchange(encoded.attachments, {})) {
    const auto known = indexes_.find(attachment->name);
    if (known != indexes_.end()) {
      encoded.indexes.push_back(known->second);
      continue;
    }
    encoded.indexes.push_back(static_cast<uint32_t>(entries_.size()));
    define({.index = encoded.indexes.back(), .attachment = *attachment});
    add(std::move(attachment));
  }
  QUORIS_ASSERT(bytes_ <= kBytesMax);
  return encoded;
}

bool AttachmentDictionary::on_definition(AttachmentDefinition definition) {
  if (definition.index == 0) *this = {};
  auto attachment = std::make_shared<const Attachment>(std::move(definition.attachment));
  const bool is_next = definition.index == entries_.size() && !indexes_.contains(attachment->name);
  if (!is_next || !has_room_for({attachment})) return false;
  add(std::move(attachment));
  return true;
}

bool AttachmentDictionary::decode(RequestWithAttachments& request) const {
  for (const uint32_t index : request.indexes) {
    if (index >= entries_.size()) return false;
    request.attachments.push_back(entries_[index]);
  }
  return true;
}

}  // namespace quoris::data
