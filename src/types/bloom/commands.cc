#include "types/bloom/commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/value_access.h"
#include "store/render/scopes.h"
#include "types/bloom/dump_formats.h"
#include "types/bloom/filter.h"

namespace quoris::types::bloom {

namespace {

using command::DataContext;
using command::is;
using command::Parsed;
using Words = std::span<const std::string_view>;

constexpr store::Type kType = store::Type::bloom;

// Some of RedisBloom's errors have no code, and one ends with a space.
constexpr std::string_view kNotFound = "ERR not found";
constexpr std::string_view kItemExists = "ERR item exists";
constexpr std::string_view kFilterFull = "ERR non scaling filter is full";
constexpr std::string_view kCannotGrow = "ERR problem inserting into filter";
constexpr std::string_view kNoMemory = "ERR Insufficient memory to create filter";
constexpr std::string_view kBadData = "ERR received bad data";
constexpr std::string_view kTooManyItems =
    "ERR the number of items times the length of the key exceeds the limit of 256 MiB";

constexpr int64_t kExpansionMax = std::numeric_limits<uint32_t>::max();

// The parameters of a filter that a command may create.
struct Creation {
  explicit Creation(const command::DataSettings& settings)
      : error(settings.bf_error_rate),
        capacity(settings.bf_initial_size),
        expansion(std::max<int64_t>(settings.bf_expansion_factor, 1)),
        has_expansion(settings.bf_expansion_factor != 0) {}

  double error;
  int64_t capacity;
  int64_t expansion;
  bool has_expansion;  // from the setting or from the command
  bool scales = true;

  // Redis 8 takes EXPANSION 0 for NONSCALING, and forwards such commands to its replicas.
  void accept_zero_expansion(const DataContext& context) {
    if (expansion == 0 && context.is_replayed()) {
      expansion = 1;
      scales = false;
    }
  }
};

struct InsertRequest {
  Creation creation;
  bool may_create = true;
  Words items = {};
};

const Filter& filter_in(const store::Entry& entry) { return store::record_value<Filter>(entry); }

bool has_room_for(const DataContext& context, uint64_t bytes) {
  return make_room(context.memory(), {.kept = bytes, .allocated = bytes});
}

// Returns null after an error reply.
store::Entry* create_filter(DataContext& context, const store::HashedKey& key,
                            const Creation& creation, std::string_view event) {
  FilterOptions options{.expansion = static_cast<uint32_t>(creation.expansion)};
  if (!creation.scales || !creation.has_expansion) options.flags |= FilterOptions::non_scaling;
  const auto shape = first_layer(options, static_cast<uint64_t>(creation.capacity), creation.error);
  if (!shape || !has_room_for(context, shape->bytes)) {
    context.reply().error(kNoMemory);
    return nullptr;
  }
  std::string& records = context.writer().record_buffer();
  append_options(records, options);
  append_layer(records, 0, {.shape = *shape});
  // BF.RESERVE can't name the unused expansion of a non-scaling filter. With an unusual one, the
  // filter is rendered as its header.
  constexpr uint32_t kUsualExpansion = 2;
  const bool is_reserve = options.scales() || options.expansion == kUsualExpansion;
  store::Writer& writer = context.writer();
  store::Substitution substitution(is_reserve ? writer.text() : nullptr, writer.db());
  store::Entry& entry =
      writer.change(key, nullptr, {.type = kType, .records = records, .event = event});
  if (CommandSink* const out = substitution.finish()) {
    out->begin("BF.RESERVE", options.scales() ? 5 : 4);
    out->word(key.bytes);
    out->word(format_double(creation.error));
    out->word(std::to_string(creation.capacity));
    out->word(options.scales() ? "EXPANSION" : "NONSCALING");
    if (options.scales()) out->word(std::to_string(options.expansion));
  }
  return &entry;
}

// Returns the error if a full filter can't get another layer.
std::string_view add_layer(DataContext& context, const store::HashedKey& key, store::Entry& entry) {
  const Filter& filter = filter_in(entry);
  if (!filter.options().scales()) return kFilterFull;
  const auto shape = next_layer(filter.options(), filter.layers().back().header.shape);
  if (!shape || !filter.accepts(*shape) || !has_room_for(context, shape->bytes)) return kCannotGrow;
  std::string& records = context.writer().record_buffer();
  append_layer(records, filter.layers().size(), {.shape = *shape});
  context.writer().change(key, &entry, {.type = kType, .records = records, .changes = 0});
  return {};
}

enum class Added : uint8_t { yes, no, filter_is_full };

// Replies for the item.
Added add_item(DataContext& context, const store::HashedKey& key, store::Entry& entry,
               std::string_view item) {
  const Filter& filter = filter_in(entry);
  const ItemHash hash = ItemHash::of(item);
  if (filter.contains(hash)) {
    context.reply().boolean(false);
    return Added::no;
  }
  store::Substitution substitution(context.writer());
  if (filter.layers().empty() || filter.layers().back().is_full()) [[unlikely]] {
    const auto error = filter.layers().empty() ? kCannotGrow : add_layer(context, key, entry);
    if (!error.empty()) {
      context.reply().error(error);
      return error == kFilterFull ? Added::filter_is_full : Added::no;
    }
  }
  std::string& records = context.writer().record_buffer();
  filter.record_add(hash, records);
  context.writer().change(key, &entry, {.type = kType, .records = records});
  substitution.finish({"BF.ADD", key.bytes, item});
  context.reply().boolean(true);
  return Added::yes;
}

// Adds as many of the first items as one change can, and replies for them. Returns their number.
size_t add_items(DataContext& context, const store::HashedKey& key, store::Entry& entry,
                 Words items) {
  const Filter& filter = filter_in(entry);
  if (filter.layers().empty()) return 0;
  std::string& records = context.writer().record_buffer();
  AddRun run(filter, records);
  size_t count = 0;
  for (; count < items.size(); ++count) {
    const ItemHash hash = ItemHash::of(items[count]);
    const bool is_new = !filter.contains(hash);
    if (is_new && !run.add(hash)) break;
    context.reply().boolean(is_new);
    context.steps(filter.layers().size());
  }
  if (run.size() == 0) return count;
  store::Substitution substitution(context.writer());
  context.writer().change(key, &entry, {.type = kType, .records = records, .changes = run.size()});
  substitution.finish({"BF.MADD", key.bytes}, items.first(count));
  return count;
}

// Returns null after an error reply.
store::Entry* find_or_create(DataContext& context, const store::HashedKey& key,
                             const InsertRequest& request) {
  store::Entry* const entry = context.find_for_write(key);
  if (entry != nullptr) return command::check_type(context, entry, kType) ? entry : nullptr;
  if (request.may_create) return create_filter(context, key, request.creation, {});
  context.reply().error(kNotFound);
  return nullptr;
}

void notify_add(DataContext& context, const store::HashedKey& key) {
  context.notify(store::EventClass::module, "bf.add", key.bytes);
}

// At worst each item is a change of its own, which repeats the key.
void insert_items(DataContext& context, const InsertRequest& request) {
  constexpr uint64_t kRepeatedKeyBytesMax = uint64_t{256} << 20;
  const store::HashedKey key = context.key(1);
  if (key.bytes.size() * request.items.size() > kRepeatedKeyBytesMax && !context.is_replayed()) {
    return context.reply().error(kTooManyItems);
  }
  if (!context.require_memory({.logged = key.bytes.size() * request.items.size()})) return;
  store::Entry* const entry = find_or_create(context, key, request);
  if (entry == nullptr) return;
  const resp::ReplyWriter::Deferred array = context.reply().open();
  size_t replies = 0;
  const uint64_t items_before = filter_in(*entry).items();
  for (Added added = Added::no; replies < request.items.size() && added != Added::filter_is_full;) {
    const size_t count = add_items(context, key, *entry, request.items.subspan(replies));
    replies += count;
    if (count == 0) added = add_item(context, key, *entry, request.items[replies++]);
  }
  context.reply().close_array(array, replies);
  if (filter_in(*entry).items() != items_before) notify_add(context, key);
}

// Returns null after an error reply.
const Filter* find_existing(DataContext& context) {
  const store::Entry* const entry = context.find_for_read(context.key(1));
  if (entry == nullptr) context.reply().error(kNotFound);
  if (entry == nullptr || !command::check_type(context, entry, kType)) return nullptr;
  return &filter_in(*entry);
}

// A key of another type counts as missing.
const Filter* find_for_lookup(DataContext& context) {
  const store::Entry* const entry = context.find_for_read(context.key(1));
  return entry != nullptr && entry->type() == kType ? &filter_in(*entry) : nullptr;
}

// Unknown words are ignored, as in RedisBloom.
Parsed<Creation> parse_reserve(const DataContext& context) {
  constexpr size_t kWordsMax = 7;
  if (context.count() > kWordsMax) return command::errors::wrong_arity("bf.reserve");
  const std::optional<double> error = parse_double(context.argument(2));
  if (!error) return std::string("ERR bad error rate");
  if (*error <= 0 || *error >= 1) return std::string("ERR (0 < error rate range < 1) ");
  const std::optional<int64_t> capacity = parse_int64(context.argument(3));
  if (!capacity) return std::string("ERR bad capacity");
  if (*capacity <= 0) return std::string("ERR (capacity should be larger than 0)");

  const Words options = context.arguments().subspan(4);
  const auto find = [options](std::string_view word) {
    return std::ranges::find_if(options, [word](std::string_view one) { return is(one, word); });
  };
  Creation creation(context.settings());
  creation.error = *error;
  creation.capacity = *capacity;
  creation.scales = find("NONSCALING") == options.end();
  const auto word = find("EXPANSION");
  if (word == options.end()) return creation;
  if (word + 1 == options.end()) return std::string("ERR no expansion");
  if (!creation.scales && !context.is_replayed()) {
    return std::string("Nonscaling filters cannot expand");
  }
  const std::optional<int64_t> expansion = parse_int64(word[1]);
  if (!expansion || *expansion > kExpansionMax) return std::string("ERR bad expansion");
  creation.expansion = *expansion;
  creation.has_expansion = true;
  creation.accept_zero_expansion(context);
  if (creation.expansion < 1) return std::string("ERR expansion should be greater or equal to 1");
  return creation;
}

// Returns the error, or an empty string.
std::string_view parse_insert_value(std::string_view option, std::string_view text,
                                    Creation& creation) {
  if (is(option, "ERROR")) {
    const std::optional<double> error = parse_double(text);
    creation.error = error.value_or(0);
    return error ? "" : "Bad error rate";
  }
  const std::optional<int64_t> number = parse_int64(text);
  if (is(option, "CAPACITY")) {
    creation.capacity = number.value_or(0);
    return number ? "" : "Bad capacity";
  }
  creation.expansion = number.value_or(0);
  creation.has_expansion = true;
  return number && creation.expansion <= kExpansionMax ? "" : "Bad expansion";
}

Parsed<InsertRequest> parse_insert(const DataContext& context) {
  InsertRequest request{.creation = Creation(context.settings())};
  Creation& creation = request.creation;
  size_t at = 2;
  for (; at < context.count() && !is(context.argument(at), "ITEMS"); ++at) {
    const std::string_view option = context.argument(at);
    if (is(option, "NOCREATE")) {
      request.may_create = false;
    } else if (is(option, "NONSCALING")) {
      creation.scales = false;
    } else if (!is(option, "ERROR") && !is(option, "CAPACITY") && !is(option, "EXPANSION")) {
      return std::string("Unknown argument received");
    } else if (++at < context.count()) {
      const std::string_view error = parse_insert_value(option, context.argument(at), creation);
      if (!error.empty()) return std::string(error);
    }
  }
  if (at + 1 >= context.count()) return command::errors::wrong_arity("bf.insert");
  creation.accept_zero_expansion(context);
  if (creation.error <= 0 || creation.error >= 1 || creation.capacity < 1 ||
      creation.expansion < 1) {
    return std::string("Bad argument received");
  }
  request.items = context.arguments().subspan(at + 1);
  return request;
}

struct InfoField {
  std::string_view option;
  std::string_view label;
  std::optional<uint64_t> value;
};

// The size is RedisBloom's: the bits and its own bookkeeping, whatever is allocated here.
std::array<InfoField, 5> info_fields(const Filter& filter) {
  constexpr uint64_t kFilterOverhead = 32;
  constexpr uint64_t kLayerOverhead = 64;
  const uint64_t layers = filter.layers().size();
  std::optional<uint64_t> expansion;
  if (filter.options().scales()) expansion = filter.options().expansion;
  return {{{"CAPACITY", "Capacity", filter.capacity()},
           {"SIZE", "Size", kFilterOverhead + kLayerOverhead * layers + filter.bytes()},
           {"FILTERS", "Number of filters", layers},
           {"ITEMS", "Number of items inserted", filter.items()},
           {"EXPANSION", "Expansion rate", expansion}}};
}

void load_filter(DataContext& context, const store::HashedKey& key, std::string_view header) {
  std::unique_ptr<Filter> filter = load_header(header);
  if (filter == nullptr) return context.reply().error(kBadData);
  if (!has_room_for(context, filter->bytes())) return context.reply().error(kNoMemory);
  context.writer().put(key, std::move(filter), {.type = kType, .event = "bf.loadchunk"});
  context.reply().ok();
}

}  // namespace

void handle_reserve(DataContext& context) {
  const Parsed<Creation> creation = parse_reserve(context);
  if (!creation) return context.reply().error(creation.error());
  const store::HashedKey key = context.key(1);
  const store::Entry* const entry = context.find_for_write(key);
  if (!command::check_type(context, entry, kType)) return;
  if (entry != nullptr) return context.reply().error(kItemExists);
  if (create_filter(context, key, *creation, "bf.reserve") != nullptr) context.reply().ok();
}

void handle_add(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* const entry =
      find_or_create(context, key, {.creation = Creation(context.settings())});
  if (entry == nullptr) return;
  if (add_item(context, key, *entry, context.argument(2)) == Added::yes) notify_add(context, key);
}

void handle_madd(DataContext& context) {
  insert_items(context,
               {.creation = Creation(context.settings()), .items = context.arguments().subspan(2)});
}

void handle_insert(DataContext& context) {
  const Parsed<InsertRequest> request = parse_insert(context);
  if (!request) return context.reply().error(request.error());
  insert_items(context, *request);
}

void handle_exists(DataContext& context) {
  const Filter* const filter = find_for_lookup(context);
  context.reply().boolean(filter != nullptr && filter->contains(ItemHash::of(context.argument(2))));
}

void handle_mexists(DataContext& context) {
  const Filter* const filter = find_for_lookup(context);
  const Words items = context.arguments().subspan(2);
  context.reply().array(items.size());
  for (const std::string_view item : items) {
    context.reply().boolean(filter != nullptr && filter->contains(ItemHash::of(item)));
    context.steps(filter == nullptr ? 1 : filter->layers().size());
  }
}

void handle_card(DataContext& context) {
  const store::Entry* const entry = context.find_for_read(context.key(1));
  if (!command::check_type(context, entry, kType)) return;
  context.reply().integer(entry == nullptr ? 0 : static_cast<int64_t>(filter_in(*entry).items()));
}

void handle_info(DataContext& context) {
  resp::ReplyWriter& reply = context.reply();
  if (context.count() > 3) return reply.error(command::errors::wrong_arity("bf.info"));
  const Filter* const filter = find_existing(context);
  if (filter == nullptr) return;
  const auto all = info_fields(*filter);
  std::span<const InfoField> fields = all;
  if (context.count() == 3) {
    const auto found = std::ranges::find_if(fields, [&context](const InfoField& field) {
      return is(context.argument(2), field.option);
    });
    if (found == fields.end()) return reply.error("Invalid information value");
    fields = {found, 1};
  }
  const bool has_labels = context.count() == 2 || reply.protocol() == resp::Protocol::resp3;
  has_labels ? reply.map(fields.size()) : reply.array(1);
  for (const InfoField& field : fields) {
    if (has_labels) reply.simple(field.label);
    field.value ? reply.integer(static_cast<int64_t>(*field.value)) : reply.null();
  }
}

void handle_debug(DataContext& context) {
  const Filter* const filter = find_existing(context);
  if (filter == nullptr) return;
  context.reply().array(1 + filter->layers().size());
  context.reply().bulk(fmt::format("size:{}", filter->items()));
  for (const Layer& layer : filter->layers()) {
    const LayerShape& shape = layer.header.shape;
    context.reply().bulk(fmt::format(
        "bytes:{} bits:{} hashes:{} hashwidth:64 capacity:{} size:{} ratio:{:g}", shape.bytes,
        shape.bits(), shape.hashes, shape.capacity, layer.header.items, shape.error));
  }
}

void handle_scandump(DataContext& context) {
  constexpr uint64_t kChunkBytesMax = uint64_t{16} << 20;
  const Filter* const filter = find_existing(context);
  if (filter == nullptr) return;
  const std::optional<int64_t> iterator = parse_int64(context.argument(2));
  if (!iterator) return context.reply().error("Second argument must be numeric");
  std::string chunk;
  int64_t next = 0;
  if (*iterator == 0) {
    chunk = dump_header(*filter);
    next = kHeaderIterator;
  } else if (const std::optional<ChunkStart> start = find_chunk(*filter, *iterator)) {
    const size_t size = std::min(start->bytes_left, kChunkBytesMax);
    if (!context.require_memory({.allocated = size, .replied = size})) return;
    chunk.reserve(size);
    filter->layers()[start->layer].bits.read(start->offset, size, chunk);
    context.breath().copied(size);
    next = *iterator + static_cast<int64_t>(size);
  }
  context.reply().array(2);
  context.reply().integer(next);
  context.reply().bulk(chunk);
}

void handle_loadchunk(DataContext& context) {
  resp::ReplyWriter& reply = context.reply();
  const std::optional<int64_t> iterator = parse_int64(context.argument(2));
  if (!iterator) return reply.error("ERR Second argument must be numeric");
  const std::string_view chunk = context.argument(3);
  const store::HashedKey key = context.key(1);
  store::Entry* const entry = context.find_for_write(key);
  if (entry == nullptr && *iterator == kHeaderIterator) return load_filter(context, key, chunk);
  if (entry == nullptr) return reply.error(kNotFound);
  if (!command::check_type(context, entry, kType)) return;

  const auto size = static_cast<int64_t>(chunk.size());
  if (*iterator <= 0 || *iterator < size) return reply.error(kBadData);
  const std::optional<ChunkStart> start = find_chunk(filter_in(*entry), *iterator - size);
  if (!start) return reply.error("ERR invalid offset - no link found");
  if (chunk.size() > start->bytes_left) {
    return reply.error("ERR invalid chunk - Too big for current filter");
  }
  std::string records;  // the shared buffer would keep a copy of the chunk until its next use
  append_record(records, {.kind = Record::Kind::bytes,
                          .layer = static_cast<uint32_t>(start->layer),
                          .number = start->offset,
                          .bytes = chunk});
  store::Substitution substitution(context.writer());
  context.writer().change(key, entry, {.type = kType, .records = records, .event = "bf.loadchunk"});
  substitution.finish({"BF.LOADCHUNK"}, context.arguments().subspan(1));
  reply.ok();
}

}  // namespace quoris::types::bloom
