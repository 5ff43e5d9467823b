#include "server/routing/scatter.h"

#include <algorithm>
#include <bit>
#include <map>
#include <utility>

#include "command/errors.h"
#include "command/scan_options.h"
#include "server/connection/connections.h"
#include "server/routing/merging.h"
#include "server/routing/remote_request.h"
#include "server/routing/router.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace errors = command::errors;
using command::is;

namespace {

// Of a keyspace's cursor, and of what clients that keep numbers as doubles take.
constexpr int kPlaceBits = 48;
constexpr int kCursorBits = 53;

// Partitions that a SCAN asks at first, and twice as many each time when it has not found enough.
// More: a database with few keys answers sooner; fewer: less is read in vain where the first of
// them have enough.
constexpr size_t kScannedFirst = 32;

// RANDOMKEY, where the partition was emptied meanwhile.
constexpr unsigned kPicksMax = 5;

struct Cursor {
  uint32_t partition = 0;
  uint64_t place = 0;
};

// Bits of a place that a cursor has no room for: some keys are seen twice then.
int lost_bits(uint32_t partitions) {
  return std::max(0, std::countr_zero(partitions) + kPlaceBits - kCursorBits);
}

uint64_t cursor_of(const Cursor& cursor, uint32_t partitions) {
  if (cursor.partition >= partitions) return 0;
  const int lost = lost_bits(partitions);
  return (uint64_t{cursor.partition} << (kPlaceBits - lost)) | (cursor.place >> lost);
}

Cursor read_cursor(uint64_t number, uint32_t partitions) {
  const int lost = lost_bits(partitions);
  const uint64_t places = uint64_t{1} << (kPlaceBits - lost);
  return {.partition = static_cast<uint32_t>(std::min<uint64_t>(number / places, partitions)),
          .place = (number % places) << lost};
}

std::string_view null_of(const Session& session) {
  return session.protocol == resp::Protocol::resp2 ? "$-1\r\n" : "_\r\n";
}

// Of a node that leads nothing.
std::string_view answer_of_none(std::string_view command) {
  if (command == "KEYS") return "*0\r\n";
  return command == "DBSIZE" ? ":0\r\n" : "+OK\r\n";
}

}  // namespace

void Scatter::run(Session& session, const command::Command& command, Arguments arguments,
                  resp::ReplyWriter& reply) {
  const std::string_view name = command.spec->name;
  if (command::takes_keys(command)) return split_keys(session, command, arguments, reply);
  if (name == "SCAN") return scan(session, arguments, reply);
  if (name == "RANDOMKEY") {
    return pick_random(session, {.slot = begin_rounds(session),
                                 .level = session.consistency.read,
                                 .tries_left = kPicksMax});
  }
  ask_all(session, command, arguments);
}

std::string Scatter::request(const Session& session, Arguments arguments) const {
  RemoteRequestWriter request(RemoteRequestKind::command, session);
  request.words(arguments);
  return request.take();
}

SlotId Scatter::begin_rounds(Session& session) {
  const SlotId slot = connections_.replies().open_slot(session);
  connections_.replies().hold(session);
  return slot;
}

void Scatter::answer(SlotId slot, std::string_view reply) {
  connections_.replies().fill(slot, reply);
}

// --- keys that lie apart ------------------------------------------------------------------------

void Scatter::split_keys(Session& session, const command::Command& command, Arguments arguments,
                         resp::ReplyWriter& reply) {
  const auto keys = command::find_keys(command, arguments);
  const auto step = static_cast<size_t>(std::max(command.key_step, 1));
  if (!keys || (arguments.size() - 1) % step != 0) {
    return reply.error(errors::wrong_arity(command.full_name));
  }

  struct Share {
    std::vector<std::string_view> arguments;
    std::vector<uint32_t> places;  // of its keys among all keys
  };

  std::map<PartitionIndex, Share> shares;
  for (uint32_t place = 0; place < keys->size(); ++place) {
    const size_t at = (*keys)[place].position;
    Share& share =
        shares[topology::partition_of(topology::slot_of(arguments[at]), router_.partitions())];
    if (share.arguments.empty()) share.arguments.push_back(arguments[0]);
    for (size_t i = 0; i < step; ++i) share.arguments.push_back(arguments[at + i]);
    share.places.push_back(place);
  }
  std::vector<std::vector<uint32_t>> places;
  places.reserve(shares.size());
  for (auto& [partition, share] : shares) places.push_back(std::move(share.places));
  const bool is_write = command.may_change_data();
  const std::string_view name = command.spec->name;
  const SlotId slot = connections_.replies().open_slot(session);
  const auto gathering =
      Gathering::of(shares.size(), [this, slot, name, is_write, places = std::move(places),
                                    count = keys->size()](std::vector<Gathering::Part>& parts) {
        if (const auto error = error_of(parts, is_write)) return answer(slot, *error);
        if (name == "MGET") return answer(slot, in_order(parts, places, count));
        answer(slot, name == "MSET" ? parts.front().reply : sum_of(parts));
      });
  size_t index = 0;
  for (const auto& [partition, share] : shares) {
    router_.ask(session, partition, command, share.arguments, gathering->part(index++));
  }
}

// --- the whole database -------------------------------------------------------------------------

void Scatter::ask_all(Session& session, const command::Command& command, Arguments arguments) {
  const bool is_write = command.may_change_data();
  const std::string_view name = command.spec->name;
  const SlotId slot = connections_.replies().open_slot(session);
  const std::vector<PartitionIndex> partitions = router_.asked_partitions(session);
  if (partitions.empty()) return answer(slot, answer_of_none(name));
  const auto gathering = Gathering::of(
      partitions.size(), [this, slot, name, is_write](std::vector<Gathering::Part>& parts) {
        if (const auto error = error_of(parts, is_write)) return answer(slot, *error);
        if (name == "KEYS") return answer(slot, joined(parts));
        answer(slot, name == "DBSIZE" ? sum_of(parts) : parts.front().reply);
      });
  const std::string content = request(session, arguments);
  for (size_t i = 0; i < partitions.size(); ++i) {
    router_.ask(session, partitions[i], !is_write, content, gathering->part(i));
  }
}

void Scatter::scan(Session& session, Arguments arguments, resp::ReplyWriter& reply) {
  const auto number = command::parse_cursor(arguments[1]);
  if (!number) return reply.error(number.error());
  const auto options = command::parse_scan_options(arguments.subspan(2), command::ScanKind::keys);
  if (!options) return reply.error(options.error());
  const Cursor from = read_cursor(*number, router_.partitions());
  const auto walk = std::make_shared<Walk>(Walk{.slot = begin_rounds(session),
                                                .level = session.consistency.read,
                                                .words = {arguments.begin(), arguments.end()},
                                                .wanted = options->count,
                                                .partition = from.partition,
                                                .place = from.place,
                                                .at_once = kScannedFirst,
                                                .keys = {}});
  walk_on(session, walk);
}

void Scatter::walk_on(const Session& session, const std::shared_ptr<Walk>& walk) {
  std::vector<PartitionIndex> asked = router_.asked_partitions(session);
  std::erase_if(asked, [&](PartitionIndex each) { return raw(each) < walk->partition; });
  if (asked.empty()) {
    walk->partition = router_.partitions();
    return end_walk(*walk);
  }
  asked.resize(std::min(asked.size(), walk->at_once));
  walk->at_once *= 2;
  const auto gathering = Gathering::of(
      asked.size(), [this, walk, asked, id = session.id()](std::vector<Gathering::Part>& parts) {
        if (const auto error = error_of(parts, false)) return answer(walk->slot, *error);
        for (size_t i = 0; i < parts.size(); ++i) {
          const ScanReply reply = scan_reply_of(parts[i].reply);
          for (const std::string_view key : reply.keys) walk->keys += key;
          walk->found += reply.keys.size();
          walk->partition = raw(asked[i]) + (reply.next == 0 ? 1U : 0U);
          walk->place = reply.next;
          if (reply.next != 0 || walk->found >= walk->wanted) return end_walk(*walk);
        }
        const Session* const requester = connections_.clients().find(id);
        if (requester != nullptr) walk_on(*requester, walk);
      });
  std::vector<std::string_view> words(walk->words.begin(), walk->words.end());
  for (size_t i = 0; i < asked.size(); ++i) {
    const std::string place = std::to_string(raw(asked[i]) == walk->partition ? walk->place : 0);
    words[1] = place;
    router_.read(session, asked[i], walk->level, request(session, words), gathering->part(i));
  }
}

void Scatter::end_walk(const Walk& walk) {
  const std::string cursor = std::to_string(
      cursor_of({.partition = walk.partition, .place = walk.place}, router_.partitions()));
  answer(walk.slot, "*2\r\n$" + std::to_string(cursor.size()) + "\r\n" + cursor + "\r\n*" +
                        std::to_string(walk.found) + "\r\n" + walk.keys);
}

// A partition by its number of keys, then a key of it.
void Scatter::pick_random(const Session& session, const Pick& pick) {
  const std::vector<PartitionIndex> partitions = router_.asked_partitions(session);
  if (partitions.empty()) return answer(pick.slot, null_of(session));
  const auto gathering = Gathering::of(
      partitions.size(), [this, pick, partitions](std::vector<Gathering::Part>& parts) {
        if (const auto error = error_of(parts, false)) return answer(pick.slot, *error);
        pick_in(pick, partitions, parts);
      });
  constexpr std::string_view kSize = "DBSIZE";
  const std::string content = request(session, {&kSize, 1});
  for (size_t i = 0; i < partitions.size(); ++i) {
    router_.read(session, partitions[i], pick.level, content, gathering->part(i));
  }
}

void Scatter::pick_in(const Pick& pick, std::span<const PartitionIndex> partitions, Parts sizes) {
  const Session* const session = connections_.clients().find(pick.slot.session);
  if (session == nullptr) return;
  const std::string_view null = null_of(*session);
  const auto keys = static_cast<uint64_t>(number_of(sum_of(sizes)));
  if (keys == 0 || pick.tries_left == 0) return answer(pick.slot, null);
  uint64_t chosen = runtime_.env().rng.below(keys);
  size_t index = 0;
  while (chosen >= static_cast<uint64_t>(number_of(sizes[index].reply))) {
    chosen -= static_cast<uint64_t>(number_of(sizes[index++].reply));
  }
  constexpr std::string_view kPick = "RANDOMKEY";
  router_.read(*session, partitions[index], pick.level, request(*session, {&kPick, 1}),
               [this, pick, null](member::Outcome /*outcome*/, std::string&& reply) {
                 const Session* const requester = connections_.clients().find(pick.slot.session);
                 if (reply != null || requester == nullptr) return answer(pick.slot, reply);
                 pick_random(
                     *requester,
                     {.slot = pick.slot, .level = pick.level, .tries_left = pick.tries_left - 1});
               });
}

}  // namespace quoris::server
