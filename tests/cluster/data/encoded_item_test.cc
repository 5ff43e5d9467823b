#include "cluster/data/transport/encoded_item.h"

#include <catch2/catch.hpp>
#include <string>

#include "cluster/data/transport/messages.h"

namespace quoris::data::encoded_item_test {
namespace {

std::string bytes_of(const EncodedItem& item) {
  return item.large() != nullptr ? *item.large() : std::string(item.small());
}

TEST_CASE("encoded item: small and large ones are the bytes of an Item", "[data]") {
  size_t small_items = 0;
  size_t large_items = 0;
  for (size_t size = EncodedItem::kSmallBytes - 100; size < EncodedItem::kSmallBytes + 10; ++size) {
    const Answer answer{.id = UINT64_MAX, .attempt = 1, .reply = std::string(size, 'r')};
    const EncodedItem item(ordinal_of<Answer>(), answer);
    REQUIRE(bytes_of(item) == encode_fields(Item(answer)));
    REQUIRE(item.small().size() <= EncodedItem::kSmallBytes);
    ++(item.large() != nullptr ? large_items : small_items);
  }
  CHECK(small_items > 0);
  CHECK(large_items > 0);
}

// The forwarder encodes these messages from their parts, to avoid a copy.
TEST_CASE("encoded item: a request and one more field are the derived message", "[data]") {
  const Request request{.where = {.partition = PartitionIndex{300}, .epoch = Epoch{2}},
                        .id = 7,
                        .content = "content",
                        .retry = RetryInfo(),
                        .batched = {PartitionIndex{300}, PartitionIndex{4}}};
  CHECK(bytes_of(EncodedItem(ordinal_of<RetryableRequest>(), request, request.retry)) ==
        encode_fields(Item(RetryableRequest{request})));
  CHECK(bytes_of(EncodedItem(ordinal_of<BatchedRead>(), request, request.batched)) ==
        encode_fields(Item(BatchedRead{request})));
}

}  // namespace
}  // namespace quoris::data::encoded_item_test
