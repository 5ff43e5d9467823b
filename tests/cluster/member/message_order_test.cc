#include "cluster/member/message_order.h"

#include <catch2/catch.hpp>
#include <string>

namespace quoris::member::message_order_test {
namespace {

struct Node {
  explicit Node(uint16_t own) : number{own}, order(number, BootNumber{1}) {}

  std::vector<Notification> publish(std::string_view text) {
    MessageOrder::Published published =
        order.publish({.kind = Notification::Kind::message, .subject = "news", .text = text}, 1);
    is_held = published.is_held;
    return std::move(published.parts);
  }

  void take(const std::vector<Notification>& parts) {
    for (const Notification& part : parts) REQUIRE(order.take(part, 1));
  }

  // Returns the texts of the messages that are due, joined.
  std::string release(uint64_t now_us = 1) {
    std::vector<Notification> messages;
    order.release(now_us, messages);
    std::string texts;
    for (const Notification& message : messages) texts += message.text;
    return texts;
  }

  void send_frame(Node& to) {
    if (const auto clock = order.clock_for(to.number, 1)) to.take({*clock});
  }

  NodeNumber number;
  MessageOrder order;
  bool is_held = false;
};

}  // namespace

TEST_CASE("message order: the next holder of a node number is waited for", "[member]") {
  Node subscriber(3);
  subscriber.take(Node(1).publish("former"));
  CHECK(subscriber.release() == "former");
  subscriber.order.keep_members({}, 3 * MessageOrder::kWaitUs);
  const std::vector<Notification> cause = Node(1).publish("a");
  Node other(2);
  other.take(cause);
  subscriber.take(other.publish("b"));
  CHECK(subscriber.release().empty());
  subscriber.take(cause);
  CHECK(subscriber.release() == "ab");
}

TEST_CASE("message order: a message waits for one that a frame has announced", "[member]") {
  Node first(1);
  Node coordinator(2);
  Node second(3);
  Node listener(4);
  const auto earlier = first.publish("a");
  CHECK_FALSE(first.is_held);
  coordinator.take(earlier);
  REQUIRE(coordinator.order.has_news_for(second.number));
  coordinator.send_frame(second);
  CHECK_FALSE(coordinator.order.has_news_for(second.number));
  listener.take(second.publish("b"));
  CHECK(second.is_held);
  for (Node* node : {&second, &listener}) CHECK(node->release().empty());

  SECTION("it arrives") {
    for (Node* node : {&second, &listener}) {
      node->take(earlier);
      CHECK(node->release() == "ab");
    }
  }
  SECTION("it is lost, which delays later messages only once") {
    CHECK(listener.release(MessageOrder::kWaitUs + 1) == "b");
    listener.take(second.publish("c"));
    CHECK(listener.release() == "c");
    listener.take(earlier);
    CHECK(listener.release() == "a");
  }
  SECTION("too much is held") {
    listener.take(second.publish(std::string(MessageOrder::kHeldBytesMax, 'c')));
    CHECK(listener.release().size() == MessageOrder::kHeldBytesMax + 1);
  }
  CHECK_FALSE(listener.order.has_held());
}

TEST_CASE("message order: a message with a lost part is dropped as a whole", "[member]") {
  Node publisher(1);
  Node listener(2);
  auto parts = publisher.publish(std::string(3 * MessageOrder::kPartBytes, 'a'));
  REQUIRE(parts.size() == 3);
  parts.erase(parts.begin() + 1);
  listener.take(parts);
  listener.take({{.kind = Notification::Kind::ordered_message, .subject = {}, .text = "\xff"}});
  listener.take(publisher.publish("b"));
  CHECK(listener.release() == "b");
}

TEST_CASE("message order: a message whose last part is lost is dropped", "[member]") {
  Node publisher(1);
  Node listener(2);
  listener.take({publisher.publish(std::string(2 * MessageOrder::kPartBytes, 'm')).front()});
  listener.order.drop_incomplete(MessageOrder::kPartWaitUs);
  CHECK(listener.order.bytes() == MessageOrder::kPartBytes);
  listener.order.drop_incomplete(MessageOrder::kPartWaitUs + 1);
  CHECK(listener.order.bytes() == 0);
}

}  // namespace quoris::member::message_order_test
