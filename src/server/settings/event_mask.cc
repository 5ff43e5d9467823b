#include "server/settings/event_mask.h"

#include "store/events.h"

namespace quoris::server {

namespace {

using store::EventClass;

struct Letter {
  char letter;
  EventMask bits;
};

constexpr EventMask bit(EventClass event_class) { return static_cast<EventMask>(event_class); }

// In the order in which they are shown.
constexpr Letter kClasses[] = {
    {'g', bit(EventClass::generic)}, {'$', bit(EventClass::string)},
    {'l', bit(EventClass::list)},    {'s', bit(EventClass::set)},
    {'h', bit(EventClass::hash)},    {'z', bit(EventClass::zset)},
    {'x', bit(EventClass::expired)}, {'e', bit(EventClass::evicted)},
    {'t', bit(EventClass::stream)},  {'d', bit(EventClass::module)},
};

// The classes that "A" stands for.
constexpr EventMask all_classes() {
  EventMask all = 0;
  for (const Letter& each : kClasses) all |= each.bits;
  return all;
}

// Shown behind the classes. Redis hides the first three behind "A", but a cluster stores this text.
constexpr Letter kOthers[] = {{'n', bit(EventClass::new_key)},
                              {'o', bit(EventClass::overwritten)},
                              {'c', bit(EventClass::type_changed)},
                              {'K', kOnKeyspace},
                              {'E', kOnKeyevent},
                              {'m', bit(EventClass::key_miss)}};

EventMask bits_of(char letter) {
  if (letter == 'A') return all_classes();
  for (const Letter& each : kClasses) {
    if (each.letter == letter) return each.bits;
  }
  for (const Letter& each : kOthers) {
    if (each.letter == letter) return each.bits;
  }
  return 0;
}

}  // namespace

std::optional<EventMask> parse_event_mask(std::string_view letters) {
  EventMask mask = 0;
  for (const char letter : letters) {
    const EventMask bits = bits_of(letter);
    if (bits == 0) return std::nullopt;
    mask |= bits;
  }
  return mask;
}

std::string format_event_mask(EventMask mask) {
  std::string letters;
  if ((mask & all_classes()) == all_classes()) {
    letters += 'A';
  } else {
    for (const Letter& each : kClasses) {
      if ((mask & each.bits) != 0) letters += each.letter;
    }
  }
  for (const Letter& each : kOthers) {
    if ((mask & each.bits) != 0) letters += each.letter;
  }
  return letters;
}

}  // namespace quoris::server
