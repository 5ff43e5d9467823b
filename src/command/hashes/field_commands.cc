// Fields that expire: HEXPIRE, HTTL and their families, HGETEX, HSETEX, HGETDEL.
#include "command/hashes/field_commands.h"

#include <vector>

#include "command/hashes/field_arguments.h"
#include "command/keys/expire_key.h"
#include "command/value_access.h"

namespace quoris::command {
namespace {

using store::kNoExpiry;
using Timed = store::HashView::Timed;
using FieldFate = store::Writer::FieldFate;

// What commands answer for a field instead of a time.
constexpr int64_t kNoField = -2;
constexpr int64_t kNoTime = -1;

// A time in the past removes the fields at once.
FieldFate fate_at(DataContext& context, int64_t expire_at_ms) {
  const bool is_over = expire_at_ms != kNoExpiry && context.writer().is_over(expire_at_ms);
  if (is_over) return {.is_removal = true, .event = "hdel"};
  return {.expire_at_ms = expire_at_ms,
          .event = expire_at_ms == kNoExpiry ? "hpersist" : "hexpire"};
}

// Replies once for each field, with what `meets(Timed* or null)` writes; it also says whether the
// field meets its fate.
template <class Meets>
void treat(DataContext& context, const store::HashedKey& key, store::Entry* entry, Words fields,
           const FieldFate& fate, const Meets& meets) {
  context.reply().array(fields.size());
  const auto step = [&](const Timed* found) {
    context.step();
    return meets(found);
  };
  if (entry != nullptr) {
    context.writer().hash_treat(key, *entry, fields, fate, step);
  } else {
    for (size_t i = 0; i < fields.size(); ++i) static_cast<void>(step(nullptr));
  }
}

// Returns false after an error reply if the node has no memory for the fields' first TTLs.
bool require_memory_for_times(DataContext& context, const store::Entry* entry, Words fields,
                              const FieldFate& fate) {
  if (entry == nullptr || fate.is_removal || fate.expire_at_ms == kNoExpiry) return true;
  // In a block, every field gets a place for a time.
  const uint64_t block = entry->is_large() || entry->has_field_times() ? 0 : entry->memory();
  const uint64_t most = block + fields.size() * kExpiryBytes;
  if (context.granted_growth(most) == most) return true;
  uint64_t bytes = 0;
  for (const std::string_view field : fields) {
    const auto found = context.hash(*entry).find_timed(field);
    if (found && found->expire_at_ms == kNoExpiry) bytes += kExpiryBytes;
  }
  return bytes == 0 || context.require_growth(block + bytes);
}

void expire_fields(DataContext& context, ExpiryRequest form, std::string_view command_name) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::hash)) return;
  form.text = context.argument(2);
  const auto expire_at_ms = field_time(form, context.now_ms(), command_name);
  if (!expire_at_ms) return context.reply().error(expire_at_ms.error());
  const auto request = parse_expire_fields(context.arguments().subspan(3));
  if (!request) return context.reply().error(request.error());
  const FieldFate fate = fate_at(context, *expire_at_ms);
  if (!require_memory_for_times(context, entry, request->fields, fate)) return;
  treat(context, key, entry, request->fields, fate, [&](const Timed* found) {
    constexpr int64_t kNotNow = 0;
    constexpr int64_t kSet = 1;
    constexpr int64_t kRemoved = 2;
    const bool holds =
        found != nullptr && request->conditions.hold(found->expire_at_ms, *expire_at_ms);
    context.reply().integer(found == nullptr  ? kNoField
                            : !holds          ? kNotNow
                            : fate.is_removal ? kRemoved
                                              : kSet);
    return holds;
  });
}

// Seconds are rounded up.
void reply_times(DataContext& context, int64_t unit_ms, bool absolute) {
  const store::Entry* entry = context.find_for_read(context.key(1));
  if (!check_type(context, entry, store::Type::hash)) return;
  const auto fields = parse_fields(context.arguments().subspan(2));
  if (!fields) return context.reply().error(fields.error());
  context.reply().array(fields->size());
  for (const std::string_view field : *fields) {
    context.step();
    const auto found = entry == nullptr ? std::nullopt : context.hash(*entry).find_timed(field);
    if (!found || found->expire_at_ms == kNoExpiry) {
      context.reply().integer(found ? kNoTime : kNoField);
      continue;
    }
    const int64_t ms = found->expire_at_ms - (absolute ? 0 : context.now_ms());
    context.reply().integer(ms / unit_ms + (ms % unit_ms > 0 ? 1 : 0));
  }
}

void reply_value(DataContext& context, const Timed* found) {
  if (found == nullptr) return context.reply().null();
  reply_element(context, found->value);
}

// For a command that changes fields while it replies. Returns false after an error reply.
bool require_memory_for_values(DataContext& context, const store::Entry& entry, Words fields,
                               const FieldFate& fate) {
  constexpr uint64_t kCopiesOfReply = 8;
  // A field that stays may be named again and again.
  const uint64_t most = entry.memory() * (fate.is_removal ? 1 : fields.size());
  if (context.memory() == nullptr || context.memory()->has_room(kCopiesOfReply * most)) return true;
  uint64_t bytes = 0;
  for (const std::string_view field : fields) {
    if (const auto value = context.hash(entry).find(field)) bytes += value->size();
  }
  return context.require_memory({.allocated = bytes, .replied = bytes});
}

// FNX, FXX.
bool do_fit(DataContext& context, const store::Entry* entry, const TimedFields& request) {
  if (entry == nullptr ? request.only_present_key : request.only_new_key) return false;
  if (!request.only_new && !request.only_present) return true;
  for (size_t i = 0; i < request.fields.size(); i += 2) {
    const bool is_there = entry != nullptr && context.hash(*entry).find(request.fields[i]);
    if (is_there != request.only_present) return false;
  }
  return true;
}

}  // namespace

void handle_hexpire(DataContext& context) { expire_fields(context, {.unit_ms = 1000}, "hexpire"); }

void handle_hpexpire(DataContext& context) { expire_fields(context, {}, "hpexpire"); }

void handle_hexpireat(DataContext& context) {
  expire_fields(context, {.unit_ms = 1000, .absolute = true}, "hexpireat");
}

void handle_hpexpireat(DataContext& context) {
  expire_fields(context, {.absolute = true}, "hpexpireat");
}

void handle_hpersist(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::hash)) return;
  const auto fields = parse_fields(context.arguments().subspan(2));
  if (!fields) return context.reply().error(fields.error());
  treat(context, key, entry, *fields, fate_at(context, kNoExpiry), [&](const Timed* found) {
    const bool expires = found != nullptr && found->expire_at_ms != kNoExpiry;
    context.reply().integer(expires ? 1 : found != nullptr ? kNoTime : kNoField);
    return expires;
  });
}

void handle_httl(DataContext& context) { reply_times(context, 1000, false); }

void handle_hpttl(DataContext& context) { reply_times(context, 1, false); }

void handle_hexpiretime(DataContext& context) { reply_times(context, 1000, true); }

void handle_hpexpiretime(DataContext& context) { reply_times(context, 1, true); }

void handle_hgetex(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::hash)) return;
  const auto request =
      parse_timed_fields(context.arguments().subspan(2), TimedCommand::hgetex, context.now_ms());
  if (!request) return context.reply().error(request.error());
  const FieldFate fate = fate_at(context, request->expire_at_ms);
  if (!require_memory_for_times(context, entry, request->fields, fate)) return;
  if (entry != nullptr && request->has_time &&
      !require_memory_for_values(context, *entry, request->fields, fate)) {
    return;
  }
  const bool persists = request->has_time && request->expire_at_ms == kNoExpiry;
  treat(context, key, entry, request->fields, fate, [&](const Timed* found) {
    reply_value(context, found);
    if (found == nullptr || !request->has_time) return false;
    return !persists || found->expire_at_ms != kNoExpiry;
  });
}

void handle_hsetex(DataContext& context) {
  const auto request =
      parse_timed_fields(context.arguments().subspan(2), TimedCommand::hsetex, context.now_ms());
  if (!request) return context.reply().error(request.error());
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::hash)) return;
  if (!do_fit(context, entry, *request)) return context.reply().integer(0);

  const FieldFate fate = fate_at(context, request->expire_at_ms);
  std::vector<int64_t> times(request->fields.size() / 2, fate.expire_at_ms);
  std::vector<std::string_view> names;
  for (size_t i = 0; i < times.size(); ++i) {
    names.push_back(request->fields[2 * i]);
    if (!request->keeps_time || entry == nullptr) continue;
    const auto present = context.hash(*entry).find_timed(names.back());
    if (present) times[i] = present->expire_at_ms;
  }
  context.writer().hash_set(key, entry, request->fields, "hset", times);
  if (fate.is_removal) {
    context.writer().hash_remove(key, *context.find_for_write(key), names, fate.event);
  } else if (request->has_time) {
    context.notify(store::EventClass::hash, fate.event, key.bytes);
  }
  context.reply().integer(1);
}

void handle_hgetdel(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::hash)) return;
  const auto fields = parse_fields(context.arguments().subspan(2));
  if (!fields) return context.reply().error(fields.error());
  const FieldFate fate{.is_removal = true, .event = "hdel"};
  if (entry != nullptr && !require_memory_for_values(context, *entry, *fields, fate)) return;
  treat(context, key, entry, *fields, fate, [&](const Timed* found) {
    reply_value(context, found);
    return found != nullptr;
  });
}

}  // namespace quoris::command
