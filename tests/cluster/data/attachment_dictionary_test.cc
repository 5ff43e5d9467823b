#include "cluster/data/transport/attachment_dictionary.h"

#include <catch2/catch.hpp>

namespace quoris::data::attachment_dictionary_test {
namespace {

constexpr size_t kBytesMax = AttachmentDictionary::kBytesMax;

AttachmentPtr named(std::string name, size_t size = 10) {
  const char filling = name.back();
  return std::make_shared<const Attachment>(
      Attachment{.name = std::move(name), .bytes = std::string(size, filling)});
}

template <class Message>
Message over_the_wire(Message message) {
  return std::get<Message>(decode_fields<Item>(encode_fields(Item(std::move(message)))).value());
}

struct BothEnds {
  // Checks that the attachments arrive. Returns how many of them had to be defined.
  size_t send(const Attachments& attachments) {
    size_t defined = 0;
    const auto define = [&](AttachmentDefinition definition) {
      ++defined;
      REQUIRE(receiver.on_definition(over_the_wire(std::move(definition))));
    };
    RequestWithAttachments request = over_the_wire(
        sender.encode({.where = {}, .content = "c", .attachments = attachments}, define));
    REQUIRE(receiver.decode(request));
    REQUIRE(request.attachments.size() == attachments.size());
    for (size_t i = 0; i < attachments.size(); ++i) {
      REQUIRE(request.attachments[i]->name == attachments[i]->name);
      REQUIRE((request.attachments[i]->bytes == attachments[i]->bytes));
    }
    REQUIRE(receiver.bytes() == sender.bytes());
    return defined;
  }

  AttachmentDictionary sender;
  AttachmentDictionary receiver;
};

}  // namespace

TEST_CASE("attachments: each is defined once until the dictionary is full", "[data]") {
  BothEnds ends;
  CHECK(ends.send({named("a"), named("b")}) == 2);
  CHECK(ends.send({named("b"), named("c"), named("a")}) == 1);
  SECTION("of entries") {
    for (size_t i = 3; i < AttachmentDictionary::kEntriesMax; ++i) {
      ends.send({named(std::to_string(i))});
    }
  }
  SECTION("of bytes") { ends.send({named("d", kBytesMax - ends.sender.bytes() - 1)}); }
  CHECK(ends.send({named("b")}) == 0);
  CHECK(ends.send({named("b"), named("e")}) == 2);
  CHECK(ends.send({named("e"), named("a")}) == 1);
}

TEST_CASE("attachments: too large a request and malformed messages are refused", "[data]") {
  CHECK(AttachmentDictionary::can_hold({named("a", kBytesMax - 1)}));
  CHECK_FALSE(AttachmentDictionary::can_hold({named("a", kBytesMax - 1), named("b", 0)}));

  AttachmentDictionary receiver;
  CHECK(receiver.on_definition({.index = 0, .attachment = *named("a")}));
  CHECK_FALSE(receiver.on_definition({.index = 2, .attachment = *named("b")}));
  CHECK_FALSE(receiver.on_definition({.index = 1, .attachment = *named("a")}));
  CHECK_FALSE(receiver.on_definition({.index = 1, .attachment = *named("b", kBytesMax)}));
  RequestWithAttachments request;
  request.indexes = {0, 1};
  CHECK_FALSE(receiver.decode(request));
}

}  // namespace quoris::data::attachment_dictionary_test
