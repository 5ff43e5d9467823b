// SPOP and SRANDMEMBER: members by chance, each as likely as any other.
#include <limits>
#include <string>
#include <unordered_set>
#include <vector>

#include "base/planted.h"
#include "command/args.h"
#include "command/random_elements.h"
#include "command/sets/set_access.h"
#include "command/sets/set_commands.h"

namespace quoris::command {
namespace {

constexpr int64_t kMembersMax = std::numeric_limits<int64_t>::max();

// Visits `count` of the members, none twice, by one walk.
template <class Visit>
void sample_by_walk(DataContext& context, const store::SetView& set, size_t count,
                    const Visit& visit) {
  WalkSample sample(context.rng(), count, set.size());
  set.for_each([&](const store::StringView& member) {
    context.step();
    if (sample.takes_next()) visit(member);
    return !sample.done();
  });
}

// The same by drawing until enough have come that did not come before.
// REQUIRES: set.is_quick_to_draw().
template <class Visit>
void sample_by_draws(DataContext& context, const store::SetView& set, size_t count,
                     const Visit& visit) {
  std::unordered_set<uint64_t> drawn;  // an intset's members, or the addresses of a table's
  while (drawn.size() < count) {
    context.step();
    const store::StringView member = set.random(context.rng());
    const uint64_t id = member.is_integer ? static_cast<uint64_t>(member.integer)
                                          : reinterpret_cast<uintptr_t>(member.bytes.data());
    if (drawn.insert(id).second) visit(member);
  }
}

template <class Visit>
void sample_members(DataContext& context, const store::SetView& set, size_t count,
                    const Visit& visit) {
  // From this share of the members on a walk is cheaper than drawing.
  constexpr size_t kWalkShare = 3;
  const bool few = set.is_quick_to_draw() && count <= set.size() / kWalkShare;
  if (few) return sample_by_draws(context, set, count, visit);
  sample_by_walk(context, set, count, visit);
}

// Removes the members only after their reply is complete.
void pop_after_reply(DataContext& context, const store::HashedKey& key, store::Entry& entry,
                     size_t count) {
  std::vector<std::string> members;
  members.reserve(count);
  sample_members(context, store::SetView(entry), count, [&](const store::StringView& member) {
    reply_element(context, member);
    char digits[kInt64TextMax + 1];
    if (!context.has_dropped_reply()) members.emplace_back(member.text(digits));
  });
  if (context.has_dropped_reply()) return;
  const std::vector<std::string_view> names(members.begin(), members.end());
  context.writer().set_remove(key, entry, names, "spop");
}

// Returns true if a reply with any of the set's members fits into memory, with all its copies.
bool fits_any_reply(DataContext& context, const store::Entry& entry) {
  constexpr uint64_t kReplyBytesPerByte = 32;  // a number of two bytes takes twelve
  return context.memory() == nullptr ||
         context.memory()->has_room(kReplyBytesPerByte * entry.memory()) ||
         QUORIS_PLANTED("memory: a pop removes members before its reply is complete");
}

// Takes `count` members out and replies each.
void pop(DataContext& context, const store::HashedKey& key, store::Entry& entry, size_t count) {
  if (!fits_any_reply(context, entry)) return pop_after_reply(context, key, entry, count);
  const auto taken = [&context](const store::StringView& member) {
    context.step();
    reply_element(context, member);
  };
  context.writer().set_pop(key, entry, count, taken, "spop");
}

void pop_many(DataContext& context) {
  const auto count = integer_argument(context.argument(2), 0, kMembersMax, errors::kNotPositive);
  if (!count) return context.reply().error(count.error());
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::set)) return;
  if (entry == nullptr || *count == 0) return context.reply().set(0);
  const size_t popped = std::min(static_cast<size_t>(*count), store::SetView(*entry).size());
  constexpr uint64_t kCopyBytesPerMember = 96;  // in pop_after_reply()
  const uint64_t bytes = entry->memory() / store::SetView(*entry).size() * popped;
  const uint64_t copies = fits_any_reply(context, *entry) ? 0 : popped * kCopyBytesPerMember;
  if (!context.require_memory({.allocated = 2 * bytes + copies, .logged = bytes})) return;
  context.reply().set(popped);
  pop(context, key, *entry, popped);
}

// SRANDMEMBER with a negative count: the same member may come again.
void reply_draws(DataContext& context, const store::Entry& entry, uint64_t count) {
  const store::SetView set(entry);
  if (!check_draws(context, entry, set.size(), count)) return;
  context.reply().array(count);
  for (uint64_t i = 0; i < count; ++i) {
    context.step();
    reply_element(context, set.random(context.rng()));
  }
}

void reply_sample(DataContext& context, const store::SetView& set, size_t count) {
  context.reply().array(count);
  if (count == set.size()) return reply_members(context, set);
  sample_members(context, set, count,
                 [&context](const store::StringView& member) { reply_element(context, member); });
}

void random_members(DataContext& context) {
  const auto options = parse_random_options(context.arguments().subspan(2), {});
  if (!options) return context.reply().error(options.error());
  const store::Entry* entry = context.find_for_read(context.key(1));
  if (!check_type(context, entry, store::Type::set)) return;
  if (entry == nullptr || options->count == 0) return context.reply().array(0);
  if (options->count < 0) {
    return reply_draws(context, *entry, static_cast<uint64_t>(-options->count));
  }
  const store::SetView set(*entry);
  reply_sample(context, set, std::min(static_cast<size_t>(options->count), set.size()));
}

}  // namespace

void handle_spop(DataContext& context) {
  if (context.count() > 3) return context.reply().error(errors::kSyntax);
  if (context.count() == 3) return pop_many(context);
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::set)) return;
  if (entry == nullptr) return context.reply().null();
  pop(context, key, *entry, 1);
}

void handle_srandmember(DataContext& context) {
  if (context.count() > 3) return context.reply().error(errors::kSyntax);
  if (context.count() == 3) return random_members(context);
  const store::Entry* entry = context.find_for_read(context.key(1));
  if (!check_type(context, entry, store::Type::set)) return;
  if (entry == nullptr) return context.reply().null();
  reply_element(context, store::SetView(*entry).random(context.rng()));
}

}  // namespace quoris::command
