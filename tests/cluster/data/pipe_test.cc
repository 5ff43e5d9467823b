#include "cluster/data/transport/pipe.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "base/field_codec.h"

namespace quoris::data {
namespace {

EncodedItem item_of(const std::string& text) { return EncodedItem(text); }

// One side's pipe to another, and what the other one has received.
struct Line {
  explicit Line(size_t waiting_max = Pipe::kWaitingMax) : near(waiting_max), far(waiting_max) {}

  // Every frame that there is arrives, or is lost on its way.
  void carry(Pipe& from, Pipe& to, bool arrives = true) {
    Frame turn;
    while (from.next(turn)) {
      if (!arrives) continue;
      REQUIRE(to.receive(turn, [this](std::string_view item) {
        received.push_back(decode_fields<std::string>(item).value_or(std::string(item)));
        return true;
      }));
    }
  }

  Pipe near;
  Pipe far;
  std::vector<std::string> received;
};

TEST_CASE("pipe: what a link has lost comes again, once and in order", "[data]") {
  Line line;
  line.near.add(item_of("a"));
  line.near.add(item_of("b"));
  line.carry(line.near, line.far);
  line.near.add(item_of("c"));
  line.carry(line.near, line.far, false);
  line.near.resend();
  line.near.add(item_of("d"));
  line.carry(line.near, line.far);
  CHECK(line.received == std::vector<std::string>{"a", "b", "c", "d"});
}

TEST_CASE("pipe: an item can be withdrawn until it has left", "[data]") {
  Line line;
  line.near.add(item_of("left"));
  const uint64_t left = line.near.last_added();
  line.carry(line.near, line.far, false);
  line.near.add(item_of(std::string(2 * Pipe::kFrameBytes, 'x')));
  const uint64_t large = line.near.last_added();
  line.near.add(item_of("kept"));
  // The first half of the large item leaves, and the link refuses the second.
  Frame turn;
  REQUIRE((line.near.next(turn) && line.near.next(turn)));
  line.near.take_back(turn);
  line.near.resend();
  CHECK(line.near.withdraw(large));
  CHECK_FALSE(line.near.withdraw(left));
  line.carry(line.near, line.far);
  CHECK(line.received == std::vector<std::string>{"kept"});
}

TEST_CASE("pipe: an item outlives the others of its block", "[data]") {
  Line line;
  std::vector<std::string> kept;
  for (int i = 0; i < 1'000; ++i) {
    const std::string text = std::to_string(i) + std::string(100, 'x');
    line.near.add(item_of(text));
    if (i % 97 == 0) {
      kept.push_back(text);
    } else {
      REQUIRE(line.near.withdraw(line.near.last_added()));
    }
    if (i % 300 != 0) continue;
    line.carry(line.near, line.far);
    line.carry(line.far, line.near);
  }
  line.carry(line.near, line.far);
  CHECK(line.received == kept);
}

TEST_CASE("pipe: an acknowledgement frees what was sent", "[data]") {
  Line line;
  line.near.add(item_of(std::string(1'000, 'x')));
  line.carry(line.near, line.far);
  CHECK(line.near.waiting_bytes() >= 1'000);
  line.carry(line.far, line.near);
  CHECK(line.near.waiting_bytes() == 0);
}

TEST_CASE("pipe: what waits ages from the turn in which it was added", "[data]") {
  Line line;
  CHECK(line.near.age_us(5) == 0);
  line.near.add_change(item_of("a"));
  line.near.note_time(10);
  line.near.note_time(20);
  line.carry(line.near, line.far);
  line.near.add_change(item_of("b"));
  line.near.note_time(30);
  CHECK(line.near.age_us(50) == 40);
  CHECK(line.near.change_bytes() > 0);
  line.carry(line.far, line.near);
  CHECK(line.near.age_us(50) == 20);
  line.carry(line.near, line.far);
  line.carry(line.far, line.near);
  CHECK(line.near.age_us(50) == 0);
  CHECK(line.near.change_bytes() == 0);
}

TEST_CASE("pipe: an acknowledgement that a link has lost comes again", "[data]") {
  Line line;
  line.near.add(item_of("a"));
  line.carry(line.near, line.far);
  line.carry(line.far, line.near, false);
  line.near.resend();
  line.far.resend();
  line.carry(line.near, line.far);
  line.carry(line.far, line.near);
  CHECK(line.received == std::vector<std::string>{"a"});
  CHECK(line.near.waiting_bytes() == 0);
}

TEST_CASE("pipe: a large item travels in parts, and whole when a part is lost", "[data]") {
  Line line;
  const std::string large(3 * Pipe::kFrameBytes + 17, 'y');
  line.near.add(item_of("before"));
  line.near.add(item_of(large));
  line.near.add(item_of("behind"));
  Frame turn;
  REQUIRE(line.near.next(turn));
  CHECK(turn.parts.size() <= Pipe::kFrameBytes + 16);
  line.carry(line.near, line.far, false);
  line.near.resend();
  line.carry(line.near, line.far);
  CHECK(line.received == std::vector<std::string>{"before", large, "behind"});
}

TEST_CASE("pipe: past its limit it drops changes, says so, and keeps the rest", "[data]") {
  Line line(10'000);
  line.near.add(item_of("request"));
  for (int i = 0; i < 100; ++i) line.near.add_change(item_of(std::string(1'000, 'z')));
  CHECK(line.near.waiting_bytes() < 20'000);
  CHECK(line.near.untaken_bytes() >= 100'000);
  line.carry(line.near, line.far);
  REQUIRE(line.received.size() == 2);
  CHECK(line.received[0] == "request");
  const auto last = decode_fields<Item>(line.received[1]);
  REQUIRE(last);
  CHECK(std::holds_alternative<ChangesDropped>(*last));
  // Once the other side knows, changes go there again.
  line.carry(line.far, line.near);
  line.near.add_change(item_of("news"));
  line.carry(line.near, line.far);
  CHECK(line.received.back() == "news");
}

TEST_CASE("pipe: an item that passes dropped changes arrives behind a gap", "[data]") {
  Line line(10'000);
  line.near.add(item_of("withdrawn"));
  REQUIRE(line.near.withdraw(line.near.last_added()));
  line.near.add(item_of("before"));
  line.near.add_change(item_of("change"));
  line.near.add(item_of("behind"));
  line.near.add_change(item_of(std::string(20'000, 'z')));
  Frame frame;
  REQUIRE(line.near.next(frame));
  std::vector<bool> gaps;
  REQUIRE(line.far.receive(frame, [&](std::string_view /*item*/) {
    gaps.push_back(line.far.has_gap());
    return true;
  }));
  CHECK(gaps == std::vector{false, true, true});  // the last item is ChangesDropped
}

TEST_CASE("pipe: a large value on its way costs no changes", "[data]") {
  Line line(10'000);
  line.near.add(item_of(std::string(100'000, 'v')));
  line.near.add_change(item_of("change"));
  line.carry(line.near, line.far);
  REQUIRE(line.received.size() == 2);
  CHECK(line.received[1] == "change");
}

TEST_CASE("pipe: a change above the limit is sent one window at a time", "[data]") {
  Line line(10'000);
  const std::string large(10 * Pipe::kFrameBytes, 'v');
  line.near.add_change(item_of(large));
  line.near.add_change(item_of("behind"));
  CHECK_FALSE(line.near.is_full());
  for (int round = 0; round < 3; ++round) {
    CHECK(line.received.empty());
    line.carry(line.near, line.far);
    CHECK_FALSE(line.near.take_progress());
    line.carry(line.far, line.near);
    CHECK(line.near.take_progress());
  }
  CHECK((line.received == std::vector<std::string>{large, "behind"}));
  CHECK_FALSE(line.near.is_transferring());
}

TEST_CASE("pipe: the payload of a large message is collected apart", "[data]") {
  const std::string large(Pipe::kFrameBytes + 1, 'v');
  const PartitionEpoch where{.partition = PartitionIndex{300}, .epoch = Epoch{2}};
  const Change change{.where = where, .count = 1'000, .batch = large, .results = Results()};
  const Request request{.where = where, .id = 500, .content = large, .retry = RetryInfo()};
  for (const Item& sent : std::vector<Item>{
           change, ChangeWithResults{change}, request, RetryableRequest{request},
           RequestWithAttachments{request, {1}}, Answer{.reply = large},
           Hint{.where = where, .batch = large}, TailChange{.where = where, .batch = large}}) {
    INFO(sent.index());
    Line line;
    line.far.separate_payloads();
    line.near.add(EncodedItem(sent));
    Item received;
    for (Frame frame; line.near.next(frame);) {
      REQUIRE(line.far.receive(frame, [&](std::string_view item) {
        CHECK(item.size() < 100);
        received = decode_fields<Item>(item).value();
        line.far.move_payload_to(received);
        return true;
      }));
    }
    CHECK((encode_fields(received) == encode_fields(sent)));
  }
}

TEST_CASE("pipe: frames that can't be are refused", "[data]") {
  Line line;
  const auto take = [](std::string_view) { return true; };
  Frame ahead{.first = 3, .parts = std::string("\x05", 1) + "a"};
  CHECK_FALSE(line.far.receive(ahead, take));
  Frame cut{.first = 1, .parts = std::string("\x29", 1) + "short"};
  CHECK_FALSE(line.far.receive(cut, take));
  Frame unheard{.acknowledged = 7, .first = 1, .parts = {}};
  CHECK_FALSE(line.far.receive(unheard, take));
}

}  // namespace
}  // namespace quoris::data
