#include "cluster/data/transport/item_assembler.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/large_bytes.h"
#include "base/varint.h"

namespace quoris::data {

namespace {

// A larger payload grows as it arrives, so a damaged size cannot reserve any amount of memory.
constexpr uint64_t kReservedPayloadMax = uint64_t{1} << 30;

constexpr size_t kNumbersBeforeContent = 7;  // in a request, and in no other message

// Returns the number of varints between a message's ordinal and its payload, or 0 if it has none.
size_t numbers_before_payload(uint64_t ordinal) {
  switch (ordinal) {
    case ordinal_of<Change>():
    case ordinal_of<ChangeWithResults>():
    case ordinal_of<CommitChange>():
    case ordinal_of<Answer>():
      return 3;
    case ordinal_of<Hint>():
      return 4;
    case ordinal_of<TailChange>():
      return 5;
    case ordinal_of<Request>():
    case ordinal_of<RetryableRequest>():
    case ordinal_of<IndependentRead>():
    case ordinal_of<RequestWithAttachments>():
      return kNumbersBeforeContent;
    default:
      return 0;
  }
}

// Returns nothing unless the item that begins with `head` is a change.
std::optional<PartitionEpoch> destination_of_change(std::string_view head) {
  FieldReader reader(head);
  uint64_t ordinal = 0;
  PartitionEpoch where;
  const bool is_change =
      reader.get(ordinal) &&
      (ordinal == ordinal_of<Change>() || ordinal == ordinal_of<ChangeWithResults>() ||
       ordinal == ordinal_of<CommitChange>() || ordinal == ordinal_of<TailChange>());
  return is_change && reader.get(where) ? std::optional(where) : std::nullopt;
}

}  // namespace

void ItemAssembler::begin(std::string_view& part, const ChangeFilter& filter) {
  const char* at = part.data();
  const char* const end = at + part.size();
  uint64_t number = 0;
  size_t left = get_varint(at, end, number) ? numbers_before_payload(number) : 0;
  if (left == 0) return;
  const bool is_request = left == kNumbersBeforeContent;
  const bool is_answer = number == ordinal_of<Answer>();
  std::optional<uint64_t> answered_id;
  for (; left > 0; --left) {
    if (!get_varint(at, end, number)) return;
    if (is_answer && !answered_id) answered_id = number;
  }
  const std::string_view head(part.data(), at);
  if (!get_varint(at, end, number)) return;
  item_.assign(head).push_back('\0');
  missing_ = number;
  const std::optional<PartitionEpoch> where = destination_of_change(head);
  is_discarded_ = where && filter && !filter(*where, missing_);
  if ((is_request || is_answer) && check_) stand_in_ = check_(answered_id, {at, end}, missing_);
  if (!is_discarded_ && !stand_in_) payload_.reserve(std::min(missing_, kReservedPayloadMax));
  part = {at, end};
}

void ItemAssembler::add(std::string_view part, bool separates_payload, const ChangeFilter& filter) {
  if (empty() && separates_payload) begin(part, filter);
  if (is_discarded_) return;
  const size_t count = std::min<uint64_t>(missing_, part.size());
  missing_ -= count;
  if (!stand_in_) append_bytes(payload_, part.substr(0, count));
  append_bytes(item_, part.substr(count));
}

void ItemAssembler::clear() {
  stand_in_.reset();
  std::string().swap(item_);
  std::string().swap(payload_);
  missing_ = 0;
  is_discarded_ = false;
}

void ItemAssembler::move_payload_to(Item& message) {
  if (stand_in_) payload_ = *stand_in_;
  if (payload_.empty()) return;
  std::visit(
      [this]<class Message>(Message& one) {
        if constexpr (std::is_base_of_v<Request, Message>) {
          one.content.swap(payload_);
        } else if constexpr (std::is_same_v<Message, Answer>) {
          one.reply.swap(payload_);
        } else if constexpr (requires { one.batch.swap(payload_); }) {
          one.batch.swap(payload_);
        }
      },
      message);
}

}  // namespace quoris::data
