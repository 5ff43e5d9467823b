// The JSON commands that change nothing.
#include <algorithm>
#include <array>
#include <set>

#include "command/args.h"
#include "command/help.h"
#include "types/json/commands/call.h"
#include "types/json/commands/handlers.h"
#include "types/json/text/printer.h"

namespace quoris::types::json {

namespace {

using command::DataContext;

size_t packed_size_of(const Matches& matches) {
  size_t bytes = 0;
  for (const Match& match : matches.all) bytes += match.value.packed_size();
  return bytes;
}

enum class Printed : uint8_t { text, nothing, error };

// Prints the first match, or an array of all.
Printed print_matches(Call& call, Value root, const Path& path, bool is_bare, Printer& printer) {
  const auto matches = call.checked(find_matches(
      root, path.segments, is_bare ? Wanted::first_value : Wanted::values, call.budget()));
  if (!matches) return Printed::error;
  if (is_bare && matches->all.empty()) return Printed::nothing;
  const bool may_fit = printer.text().size() + packed_size_of(*matches) <= kReplyBytesMax;
  if (may_fit && is_bare) {
    printer.value(matches->all.front().value);
  } else if (may_fit) {
    printer.open(Kind::array);
    for (const Match& match : matches->all) {
      printer.element();
      printer.value(match.value);
    }
    printer.close(Kind::array);
  }
  if (may_fit && !printer.is_too_large()) return Printed::text;
  call.fail(printer.error());
  return Printed::error;
}

struct GetOptions {
  Layout layout = {};
  std::vector<Path> paths = {};
};

bool parse_get_options(Call& call, GetOptions& options) {
  constexpr uint64_t kStepsPerPath = 100;  // bounds their memory
  DataContext& context = call.context();
  for (size_t i = 2; i < context.count(); ++i) {
    const std::string_view word = context.argument(i);
    std::string_view* const option = command::is(word, "INDENT")    ? &options.layout.indent
                                     : command::is(word, "NEWLINE") ? &options.layout.newline
                                     : command::is(word, "SPACE")   ? &options.layout.space
                                                                    : nullptr;
    if (option != nullptr) {
      if (++i == context.count()) return call.fail(command::errors::wrong_arity("json.get"));
      *option = context.argument(i);
    } else if (command::is(word, "FORMAT")) {
      return call.fail(errors::kFormat);
    } else if (!command::is(word, "NOESCAPE")) {
      call.budget().spend(kStepsPerPath);
      std::optional<Path> path = call.parse_path(word);
      if (!path) return false;
      options.paths.push_back(std::move(*path));
    }
  }
  return true;
}

bool print_by_path(Call& call, Value root, const std::vector<Path>& paths, Printer& printer) {
  const bool is_bare = std::ranges::all_of(paths, &Path::is_legacy);
  std::set<std::string_view> seen;
  printer.open(Kind::object);
  for (const Path& path : paths) {
    if (!seen.insert(path.text).second) continue;
    printer.member(path.text);
    const Printed printed = print_matches(call, root, path, is_bare, printer);
    if (printed == Printed::nothing) call.fail(errors::no_path(path.text));
    if (printed != Printed::text) return false;
  }
  printer.close(Kind::object);
  return true;
}

// Replies with an array that has one item for each match, or with the item of a legacy path's
// match. REQUIRES: a legacy path has a match.
template <class Write>
void reply_each(Call& call, const Matches& matches, const Write& write) {
  if (!call.path().is_legacy) call.reply().array(matches.all.size());
  for (const Match& match : matches.all) {
    call.context().step();
    write(match.value);
  }
}

// Replies with an error if a legacy path has no match.
bool require_match(Call& call, const Matches& matches) {
  if (!call.path().is_legacy || !matches.all.empty()) return true;
  return call.fail(errors::no_path(call.path().normalized()));
}

// Returns the match of a legacy path if it has another kind.
std::optional<Value> mismatch(Call& call, const Matches& matches, Kind kind) {
  if (!call.path().is_legacy || matches.all.empty()) return std::nullopt;
  const Value value = matches.all.front().value;
  return value.kind() == kind ? std::nullopt : std::optional(value);
}

bool require_kind(Call& call, const Matches& matches, Kind kind) {
  const std::optional<Value> other = mismatch(call, matches, kind);
  return !other || call.fail(errors::wrong_value(kind_name(kind), kind_name(other->kind())));
}

void reply_sizes(Call& call, const Matches& matches, Kind kind) {
  reply_each(call, matches, [&](Value value) {
    if (value.kind() != kind) return call.reply().null();
    call.reply().integer(static_cast<int64_t>(value.size()));
  });
}

// In RESP, a packed byte takes up to eight.
bool fits_as_resp(Call& call, size_t packed_size) {
  return packed_size <= kReplyBytesMax / 8 || call.fail(errors::kReplyTooLarge);
}

void reply_as_resp(DataContext& context, Value value) {
  resp::ReplyWriter& reply = context.reply();
  context.step();
  if (value.is_number()) return reply_number(reply, value.number());
  if (value.kind() == Kind::null) return reply.null();
  if (value.kind() == Kind::boolean) return reply.simple(value.boolean() ? "true" : "false");
  if (value.kind() == Kind::string) return reply.bulk(value.string());
  const bool is_object = value.kind() == Kind::object;
  reply.array(1 + value.size() * (is_object ? 2 : 1));
  reply.simple(is_object ? "{" : "[");
  Items items = value.items();
  for (Item item; items.next(item);) {
    if (is_object) reply.bulk(item.name);
    reply_as_resp(context, item.value);
  }
}

size_t size_of_names(const Matches& matches, Budget& budget) {
  size_t bytes = 0;
  for (const Match& match : matches.all) {
    if (match.value.kind() != Kind::object) continue;
    Items items = match.value.items();
    for (Item item; bytes <= kReplyBytesMax && items.next(item);) {
      budget.breath().work();
      bytes += 8 + item.name.size();
    }
  }
  return bytes;
}

// An `end` of 0 means the end of the array.
int64_t index_of(Value array, Value wanted, int64_t start, int64_t end, Budget& budget) {
  const auto size = static_cast<int64_t>(array.size());
  start = std::max<int64_t>(0, start < 0 ? start + size : std::min(start, size - 1));
  if (end <= 0) end += size;
  Items items = array.items(static_cast<size_t>(start));
  for (Item item; !budget.is_exceeded() && items.next(item) && item.index < end;) {
    if (are_equal(item.value, wanted, budget)) return item.index;
  }
  return -1;
}

}  // namespace

void handle_get(DataContext& context) {
  Call call(context);
  GetOptions options;
  if (!parse_get_options(call, options)) return;
  const store::Entry* const entry = context.find_for_read(context.key(1));
  if (!call.check_type(entry)) return;
  if (entry == nullptr) return context.reply().null();
  Printer printer(context.breath(), options.layout, context.memory());
  const Value root = root_of(*entry);
  if (options.paths.empty()) {
    printer.value(root);
  } else if (options.paths.size() == 1) {
    const Path& path = options.paths.front();
    const Printed printed = print_matches(call, root, path, path.is_legacy, printer);
    if (printed == Printed::nothing) call.fail(errors::no_path(path.normalized()));
    if (printed != Printed::text) return;
  } else if (!print_by_path(call, root, options.paths, printer)) {
    return;
  }
  if (printer.is_too_large()) return context.reply().error(printer.error());
  context.reply().bulk(printer.text());
}

void handle_mget(DataContext& context) {
  Call call(context);
  const std::optional<Path> path = call.parse_path(context.arguments().back());
  if (!path) return;
  Printer printer(context.breath(), {}, context.memory());
  std::vector<size_t> ends;  // of each key's text, which is empty if the reply is null
  for (size_t i = 1; i + 1 < context.count(); ++i) {
    const auto print = [&] {
      const store::Entry* const entry = context.find_for_read(context.key(i));
      return entry == nullptr || entry->type() != store::Type::json ||
             print_matches(call, root_of(*entry), *path, path->is_legacy, printer) !=
                 Printed::error;
    };
    context.step();
    const std::span<const DbIndex> databases = context.databases();
    if (!(databases.empty() ? print() : context.in_database(databases[i - 1], print))) return;
    ends.push_back(printer.text().size());
  }
  context.reply().array(ends.size());
  size_t start = 0;
  for (const size_t end : ends) {
    const std::string_view text = printer.text().substr(start, end - start);
    text.empty() ? context.reply().null() : context.reply().bulk(text);
    start = end;
  }
}

void handle_type(DataContext& context) {
  Call call(context);
  if (!call.open_for_read()) return;
  const auto matches = call.entry() != nullptr ? call.find_for_reply() : Matches();
  if (!matches) return;
  if (call.is_resp3()) call.reply().array(1);
  if (call.entry() == nullptr || (call.path().is_legacy && matches->all.empty())) {
    return call.reply().null();
  }
  reply_each(call, *matches, [&](Value value) { call.reply().bulk(kind_name(value.kind())); });
}

void handle_resp(DataContext& context) {
  Call call(context);
  if (!call.open_for_read()) return;
  if (call.entry() == nullptr) return call.reply().null();
  const auto matches = call.find_for_reply();
  if (!matches || !require_match(call, *matches)) return;
  if (!fits_as_resp(call, packed_size_of(*matches))) return;
  reply_each(call, *matches, [&](Value value) { reply_as_resp(context, value); });
}

void handle_strlen(DataContext& context) {
  Call call(context);
  if (!call.open_for_read()) return;
  if (call.entry() == nullptr && call.path().is_legacy) return call.reply().null();
  const auto matches = call.require_key() ? call.find_for_reply() : std::nullopt;
  if (matches && require_match(call, *matches) && require_kind(call, *matches, Kind::string)) {
    reply_sizes(call, *matches, Kind::string);
  }
}

void handle_arrlen(DataContext& context) {
  Call call(context);
  if (!call.open_for_read()) return;
  const Path& path = call.path();
  if (call.entry() == nullptr && path.is_legacy) return call.reply().null();
  const auto matches = call.require_key() ? call.find_for_reply() : std::nullopt;
  if (!matches) return;
  if (path.is_legacy && matches->all.empty()) return call.reply().error(errors::no_path(path.text));
  if (mismatch(call, *matches, Kind::array)) {
    return call.reply().error(errors::no_path(path.text, errors::kOrNotArray));
  }
  reply_sizes(call, *matches, Kind::array);
}

void handle_objlen(DataContext& context) {
  Call call(context);
  if (!call.open_for_read()) return;
  if (call.entry() == nullptr && !call.path().is_legacy) {
    return call.reply().error(errors::no_path(call.path().text, errors::kOrNotObject));
  }
  const auto matches = call.entry() != nullptr ? call.find_for_reply() : Matches();
  if (!matches || !require_kind(call, *matches, Kind::object)) return;
  if (call.path().is_legacy && matches->all.empty()) return call.reply().null();
  reply_sizes(call, *matches, Kind::object);
}

void handle_objkeys(DataContext& context) {
  Call call(context);
  if (!call.open_for_read() || (!call.path().is_legacy && !call.require_key())) return;
  const auto matches = call.entry() != nullptr ? call.find_for_reply() : Matches();
  if (!matches) return;
  if (call.path().is_legacy && matches->all.empty()) return call.reply().null();
  if (mismatch(call, *matches, Kind::object)) {
    return call.reply().error(errors::no_path(call.path().normalized(), errors::kOrNotObject));
  }
  if (size_of_names(*matches, call.budget()) > kReplyBytesMax) {
    return call.reply().error(errors::kReplyTooLarge);
  }
  reply_each(call, *matches, [&](Value value) {
    if (value.kind() != Kind::object) return call.reply().null();
    call.reply().array(value.size());
    Items items = value.items();
    for (Item item; items.next(item); context.step()) call.reply().bulk(item.name);
  });
}

void handle_arrindex(DataContext& context) {
  Call call(context);
  if (context.count() > 6) return call.reply().error(command::errors::wrong_arity("json.arrindex"));
  Builder wanted;
  if (!call.parse_value(3, wanted)) return;
  const std::optional<int64_t> start = call.parse_integer(4);
  const std::optional<int64_t> end = start ? call.parse_integer(5) : std::nullopt;
  if (!start || !end || !call.open_for_read()) return;
  if (call.entry() == nullptr) return call.reply().error(errors::no_path(call.path().normalized()));
  const auto matches = call.find_for_reply();
  if (!matches || !require_match(call, *matches) || !require_kind(call, *matches, Kind::array)) {
    return;
  }
  std::vector<int64_t> indexes;
  for (const Match& match : matches->all) {
    if (match.value.kind() != Kind::array) continue;
    indexes.push_back(
        index_of(match.value, Value(wanted.value().data()), *start, *end, call.budget()));
    if (call.budget().is_exceeded()) return call.reply().error(errors::kTooManySteps);
  }
  auto next = indexes.begin();
  reply_each(call, *matches, [&](Value value) {
    value.kind() == Kind::array ? call.reply().integer(*next++) : call.reply().null();
  });
}

void handle_debug_memory(DataContext& context) {
  Call call(context);
  if (!call.open_for_read(2, 3)) return;
  if (call.entry() == nullptr) {
    return call.path().is_legacy ? call.reply().integer(0) : call.reply().array(0);
  }
  const auto matches = call.find_for_reply();
  if (!matches || !require_match(call, *matches)) return;
  reply_each(call, *matches, [&](Value value) {
    size_t bytes = value.container() != nullptr ? value.container()->memory() : value.packed_size();
    if (call.path().segments.empty()) bytes = call.entry()->memory();
    call.reply().integer(static_cast<int64_t>(bytes));
  });
}

void handle_debug_help(DataContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>(
      {"MEMORY <key> [<path>]", "    Returns the memory of a value in bytes."});
  command::reply_help(context.reply(), "JSON.DEBUG", kLines);
}

}  // namespace quoris::types::json
