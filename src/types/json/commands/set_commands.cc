// The JSON commands that set or remove values of any kind.
#include <map>

#include "base/text.h"
#include "command/args.h"
#include "command/source_commands.h"
#include "store/render/scopes.h"
#include "types/json/commands/call.h"
#include "types/json/commands/handlers.h"

namespace quoris::types::json {

namespace {

using command::DataContext;

enum class Condition : uint8_t { always, if_absent, if_present };

std::optional<Condition> parse_condition(Call& call, bool allows_conditions) {
  Condition condition = Condition::always;
  const auto words = call.context().arguments();
  for (size_t i = 4; i < words.size(); ++i) {
    const std::string_view word = words[i];
    const std::string_view next = i + 1 < words.size() ? words[i + 1] : "";
    const bool may_follow = allows_conditions && condition == Condition::always;
    if (may_follow && command::is(word, "NX")) {
      condition = Condition::if_absent;
    } else if (may_follow && command::is(word, "XX")) {
      condition = Condition::if_present;
    } else if (command::is(word, "FORMAT") && (next == "JSON" || next == "STRING")) {
      ++i;  // both name the default
    } else {
      const bool is_known = command::is(word, "FORMAT") || command::is(word, "FPHA");
      call.fail(is_known ? errors::kFormat : command::errors::kSyntax);
      return std::nullopt;
    }
  }
  return condition;
}

// Searches the document as it was before the command, also in the later parts of JSON.MSET.
// A search that exceeds a limit fails the draft, and finds nothing.
Matches find_in_draft(Draft& draft, std::span<const Segment> segments, Budget& budget) {
  Checked<Matches> matches = find_matches(draft.original(), segments, Wanted::positions, budget);
  if (matches) return std::move(*matches);
  draft.fail(matches.error());
  return {};
}

// Follows the names and indexes of a position of the original document in the edited one. Returns
// nothing if an edit has removed it. As in RedisJSON, the index 0 and the name "0" are the same.
std::optional<Value> find_after_edits(Value original, Value edited, Position position,
                                      std::vector<uint32_t>& found, Budget& budget) {
  constexpr uint64_t kStepsPerLevel = 16;
  found.clear();
  for (const uint32_t index : position) {
    const Item old = original.at(index).value_or(Item());
    const std::string name =
        original.kind() == Kind::object ? std::string(old.name) : std::to_string(index);
    if (!budget.spend(kStepsPerLevel + name.size() / kBytesPerStep)) return std::nullopt;
    std::optional<Item> item;
    if (edited.kind() == Kind::object) {
      item = edited.find(name);
    } else if (const int64_t at = parse_int64(name).value_or(-1); edited.has_items() && at >= 0) {
      item = edited.at(static_cast<size_t>(at));
    }
    if (!item) return std::nullopt;
    found.push_back(item->index);
    original = old.value;
    edited = item->value;
  }
  return edited;
}

// Calls visit(value, position) for those matches that the draft's earlier edits have left.
template <class Visit>
void for_each_remaining(Draft& draft, const Matches& matches, std::span<const Match> chosen,
                        Budget& budget, const Visit& visit) {
  if (!draft.has_edits() ||
      (chosen.size() == 1 && draft.is_untouched(matches.position(chosen.front())))) {
    for (const Match& match : chosen) visit(match.value, matches.position(match));
    return;
  }
  const Value edited = draft.root();
  std::vector<uint32_t> position;
  for (const Match& match : chosen) {
    const auto value =
        find_after_edits(draft.original(), edited, matches.position(match), position, budget);
    if (budget.is_exceeded()) return draft.fail(errors::kTooManySteps);
    if (value) visit(*value, position);
  }
}

// This function and the two that call it return true if they have planned an edit.
// REQUIRES: the path has no match.
bool add_member(Draft& draft, const Path& path, std::string_view value, Budget& budget) {
  if (draft.error()) return false;
  if (!path.is_static() || path.segments.back().type == Segment::Type::index) {
    draft.fail(path.is_static() ? errors::kNoSuchIndex : errors::kNotStatic);
    return false;
  }
  const Matches parents =
      find_in_draft(draft, std::span(path.segments).first(path.segments.size() - 1), budget);
  if (parents.all.empty() || parents.all.front().value.kind() != Kind::object) return false;
  const std::string& name = path.segments.back().name;
  for_each_remaining(draft, parents, parents.all, budget, [&](Value parent, Position position) {
    if (draft.has_edits() && (parent.kind() != Kind::object || parent.find(name))) return;
    std::string member;
    packed::append_string(member, name);
    draft.splice(position, Kind::object, parent.size(), 0, member.append(value));
  });
  return true;
}

bool create_root(Draft& draft, const Path& path, std::string_view value) {
  path.segments.empty() ? draft.replace({}, value) : draft.fail(errors::kNotRoot);
  return path.segments.empty();
}

bool set_value(Draft& draft, const Path& path, std::string_view value, Condition condition,
               Budget& budget) {
  if (!draft.exists()) return condition != Condition::if_present && create_root(draft, path, value);
  if (condition == Condition::if_absent && !path.is_static()) {
    draft.fail(errors::kNotStatic);
    return false;
  }
  const Matches matches = find_in_draft(draft, path.segments, budget);
  if (matches.all.empty()) {
    return condition != Condition::if_present && add_member(draft, path, value, budget);
  }
  if (condition == Condition::if_absent) return false;
  for_each_remaining(draft, matches, outermost(matches, budget.breath()), budget,
                     [&](Value, Position position) { draft.replace(position, value); });
  return true;
}

// Appends what a patch makes of a value that is no object: the patch without its null members.
void append_patched(std::string& out, Value patch, Budget& budget) {
  budget.spend_bytes(patch.packed_size());
  if (patch.kind() != Kind::object) return patch.pack(out);
  std::string members;
  Items items = patch.items();
  for (Item item; !budget.is_exceeded() && items.next(item);) {
    if (item.value.kind() == Kind::null) continue;
    packed::append_string(members, item.name);
    append_patched(members, item.value, budget);
  }
  packed::append_header(out, Kind::object, members.size());
  out.append(members);
}

// Plans a JSON Merge Patch (RFC 7396) as edits of only the members that it names.
void merge_into(Draft& draft, std::vector<uint32_t>& position, Value target, Value patch,
                Budget& budget) {
  constexpr uint64_t kStepsPerMember = 8;
  std::string added;
  if (target.kind() != Kind::object || patch.kind() != Kind::object) {
    append_patched(added, patch, budget);
    return draft.replace(position, added);
  }
  std::vector<uint32_t> removed;
  Items items = patch.items();
  for (Item item;
       items.next(item) && budget.spend(kStepsPerMember + item.name.size() / kBytesPerStep);) {
    const std::optional<Item> old = target.find(item.name);
    if (item.value.kind() == Kind::null) {
      if (old) removed.push_back(old->index);
    } else if (old) {
      position.push_back(old->index);
      merge_into(draft, position, old->value, item.value, budget);
      position.pop_back();
    } else {
      packed::append_string(added, item.name);
      append_patched(added, item.value, budget);
    }
  }
  if (!added.empty()) draft.splice(position, Kind::object, target.size(), 0, added);
  std::ranges::sort(removed, std::greater());
  for (const uint32_t index : removed) draft.splice(position, Kind::object, index, 1, {});
}

// As in RedisJSON, a patch that has no target is stored as it is, with its nulls.
bool merge_value(Draft& draft, const Path& path, std::string_view patch, Budget& budget) {
  if (!draft.exists()) return create_root(draft, path, patch);
  const Matches matches = find_in_draft(draft, path.segments, budget);
  if (matches.all.empty()) return add_member(draft, path, patch, budget);
  edit_each(matches, draft, budget, [&](uint32_t, Value target, Position position) {
    std::vector<uint32_t> inner(position.begin(), position.end());
    merge_into(draft, inner, target, Value(patch.data()), budget);
  });
  return true;
}

void reply_whether_set(Call& call, Draft& draft, bool is_set, std::string_view event) {
  if (!is_set && !draft.error()) return call.reply().null();
  if (call.commit(draft, event)) call.reply().ok();
}

// Removes each row of neighbouring items with one edit. REQUIRES: none is the root.
void remove_all(Draft& draft, const Matches& matches, std::span<const Match> doomed) {
  const Value root = draft.root();
  while (!doomed.empty()) {
    const Position last = matches.position(doomed.front());
    const Position parent = last.first(last.size() - 1);
    size_t count = 1;
    for (; count < doomed.size(); ++count) {
      const Position next = matches.position(doomed[count]);
      const bool is_sibling = next.size() == last.size() && is_within(next, parent);
      if (!is_sibling || next.back() + count != last.back()) break;
    }
    const Kind kind = root.descend(parent).value_or(Value()).kind();
    draft.splice(parent, kind, last.back() + 1 - count, count, {});
    doomed = doomed.subspan(count);
  }
}

bool empties_root(Call& call, std::span<const Match> doomed) {
  return std::ranges::all_of(doomed, [](const Match& match) { return match.depth == 1; }) &&
         doomed.size() == root_of(*call.entry()).size();
}

// Returns true if the source removes a key whose root has lost its last item, and this one would.
bool empties_key_of_source(Call& call, std::span<const Match> doomed) {
  const DataContext& context = call.context();
  return context.is_replayed() && context.count() == 4 &&
         context.argument(3) == command::kRemovesEmptyJson && empties_root(call, doomed);
}

}  // namespace

void handle_set(DataContext& context) {
  constexpr std::string_view kEvent = "json.set";
  Call call(context);
  const std::optional<Condition> condition = parse_condition(call, true);
  Builder value;
  if (!condition || !call.parse_value(3, value) || !call.open_for_write()) return;
  if (!call.path().segments.empty()) {
    Draft draft(call.entry(), call.budget());
    const bool is_set = set_value(draft, call.path(), value.value(), *condition, call.budget());
    return reply_whether_set(call, draft, is_set, kEvent);
  }
  if (*condition == (call.entry() != nullptr ? Condition::if_absent : Condition::if_present)) {
    return call.reply().null();
  }
  store::Substitution substitution(context.writer());
  put_document(context.writer(), call.key(), call.entry(), value.value(), kEvent, context.breath());
  substitution.finish({"JSON.SET", call.key().bytes, "$", context.argument(3)});
  call.reply().ok();
}

void handle_mset(DataContext& context) {
  if (context.count() % 3 != 1) {
    return context.reply().error(command::errors::wrong_arity("json.mset"));
  }
  Call call(context);
  Builder value;
  std::map<std::string_view, Draft> drafts;
  std::vector<std::pair<store::HashedKey, Draft*>> changed;  // in the order of their first edits
  for (size_t i = 1; i < context.count(); i += 3) {
    const store::HashedKey key = context.key(i);
    auto found = drafts.find(key.bytes);
    if (found == drafts.end()) {
      store::Entry* const entry = context.find_for_write(key);
      if (!call.check_type(entry)) return;
      found = drafts.try_emplace(key.bytes, entry, call.budget()).first;
    }
    Draft& draft = found->second;
    const std::optional<Path> path = call.parse_path(context.argument(i + 1));
    if (!path || !call.parse_value(i + 2, value)) return;
    const bool had_edits = draft.has_edits();
    set_value(draft, *path, value.value(), Condition::always, call.budget());
    if (!draft.finish()) return context.reply().error(draft.error().value_or(""));
    if (!had_edits && draft.has_edits()) changed.emplace_back(key, &draft);
  }
  MemoryNeed all;
  for (const auto& [key, draft] : changed) {
    const MemoryNeed need = draft->memory_need();
    all = {.kept = all.kept + need.kept,
           .allocated = all.allocated + need.allocated,
           .logged = all.logged + need.logged};
    if (!context.require_memory(all)) return;
  }
  store::Substitution substitution(context.writer());
  for (const auto& [key, draft] : changed) draft->commit(context.writer(), key, "json.mset");
  substitution.finish({"JSON.MSET"}, context.arguments().subspan(1));
  context.reply().ok();
}

void handle_merge(DataContext& context) {
  Call call(context);
  Builder patch;
  if (!parse_condition(call, false) || !call.parse_value(3, patch) || !call.open_for_write())
    return;
  Draft draft(call.entry(), call.budget());
  const bool is_set = merge_value(draft, call.path(), patch.value(), call.budget());
  reply_whether_set(call, draft, is_set, "json.merge");
}

void handle_del(DataContext& context) {
  constexpr std::string_view kEvent = "json.del";
  Call call(context);
  if (!call.open_for_write()) return;
  const auto matches = call.entry() != nullptr ? call.find(Wanted::positions) : Matches();
  if (!matches) return;
  const std::vector<Match> doomed = outermost(*matches, context.breath());
  if (doomed.empty()) return call.reply().integer(0);
  if (doomed.front().depth == 0 || empties_key_of_source(call, doomed)) {
    context.writer().remove(call.key());
    context.notify(store::EventClass::module, kEvent, call.key().bytes);
  } else {
    Draft draft(call.entry(), call.budget());
    remove_all(draft, *matches, doomed);
    // Redis 8 would remove the key with the root's last item.
    store::Writer& writer = context.writer();
    const bool clears = writer.text() != nullptr && empties_root(call, doomed);
    store::Substitution substitution(clears ? writer.text() : nullptr, writer.db());
    if (!call.commit(draft, kEvent)) return;
    substitution.finish({"JSON.CLEAR", call.key().bytes, "$"});
  }
  call.reply().integer(static_cast<int64_t>(doomed.size()));
}

void handle_clear(DataContext& context) {
  Call call(context);
  const auto matches = call.open_for_update() ? call.find(Wanted::positions) : std::nullopt;
  if (!matches) return;
  Draft draft(call.entry(), call.budget());
  int64_t cleared = 0;
  for (const Match& match : outermost(*matches, context.breath())) {
    std::string empty;
    if (match.value.has_items() && match.value.at(0)) {
      packed::append_header(empty, match.value.kind(), 0);
    } else if (match.value.is_number() && as_double(match.value.number()) != 0) {
      packed::append_number(empty, int64_t{0});
    } else {
      continue;
    }
    draft.replace(matches->position(match), empty);
    ++cleared;
  }
  if (cleared == 0 || call.commit(draft, "json.clear")) call.reply().integer(cleared);
}

}  // namespace quoris::types::json
