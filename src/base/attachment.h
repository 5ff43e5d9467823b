// Attachment: immutable bytes that many requests refer to by name, such as a script by its SHA-1.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/fields.h"

namespace quoris {

// Equal names imply equal bytes.
struct Attachment {
  std::string name;
  std::string bytes;

  static constexpr FieldList<&Attachment::name, &Attachment::bytes> kFields{};
};

// Shared, so that a request keeps its attachments without a copy after a cache has dropped them.
using AttachmentPtr = std::shared_ptr<const Attachment>;
using Attachments = std::vector<AttachmentPtr>;

}  // namespace quoris
