#include "cluster/data/transport/reused_messages.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace quoris::data::reused_messages_test {
namespace {

ChangeWithResults change_with(std::optional<Results> results) {
  return {{.where = {.partition = PartitionIndex{300}, .epoch = Epoch{2}},
           .count = 9,
           .batch = "batch",
           .results = std::move(results)}};
}

TEST_CASE("reused messages: a change keeps nothing of the one before", "[data]") {
  const RequestResult kept{.id = 1, .connection = 2, .reply = "+OK\r\n"};
  const RequestResult dropped{.id = 3, .connection = 2, .reply = {}};
  const std::vector<ChangeWithResults> changes{
      change_with(Results{.origin = {}, .floor = 1, .results = {kept, kept}}),
      change_with(Results{.origin = {}, .floor = 2, .results = {dropped}}),
      change_with(std::nullopt), change_with(Results{.origin = {}, .floor = 3, .results = {kept}})};
  ReusedMessages reused;
  for (const ChangeWithResults& change : changes) {
    const std::string bytes = encode_fields(change);
    const Change* const decoded = reused.change_with_results(FieldReader(bytes));
    REQUIRE(decoded != nullptr);
    CHECK(encode_fields(ChangeWithResults{*decoded}) == bytes);
  }
}

TEST_CASE("reused messages: a request does not inherit a lookup", "[data]") {
  RetryableRequest request{{.where = {}, .id = 7, .content = "content", .retry = RetryInfo()}};
  const std::string first_attempt = encode_fields(request);
  request.retry = RetryInfo{.lookup = Lookup()};
  const std::string retry = encode_fields(request);
  ReusedMessages reused;
  for (const std::string& bytes : {retry, first_attempt}) {
    const Request* const decoded = reused.retryable_request(FieldReader(bytes));
    REQUIRE(decoded != nullptr);
    CHECK(encode_fields(RetryableRequest{*decoded}) == bytes);
  }
}

TEST_CASE("reused messages: missing and extra bytes are refused", "[data]") {
  const std::string bytes = encode_fields(change_with(Results()));
  ReusedMessages reused;
  for (size_t size = 0; size < bytes.size(); ++size) {
    CHECK(reused.change_with_results(FieldReader(bytes.substr(0, size))) == nullptr);
  }
  CHECK(reused.change_with_results(FieldReader(bytes + '\0')) == nullptr);
  CHECK(reused.change(FieldReader(bytes)) == nullptr);
}

}  // namespace
}  // namespace quoris::data::reused_messages_test
