#include "rdb/value_reader.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>
#include <span>
#include <utility>

#include "base/text.h"
#include "rdb/compact_blocks.h"
#include "rdb/type_codec.h"
#include "rdb/value_types.h"
#include "store/collections/hash/field_time.h"
#include "store/collections/name_batch.h"

namespace quoris::rdb {

namespace {

// Kinds of a length whose two highest bits are set.
constexpr uint8_t kSpecial = 0xC0;
constexpr uint8_t kInt8 = 0;
constexpr uint8_t kInt16 = 1;
constexpr uint8_t kInt32 = 2;
constexpr uint8_t kCompressed = 3;

std::string_view copy_integer(int64_t number, ByteArena& bytes) {
  char digits[kInt64TextMax];
  return bytes.copy({digits, format_int64(number, digits)});
}

StoredString read_compressed(ByteReader& reader) {
  // No run of a compressed string makes more than so many bytes of one.
  constexpr uint64_t kGrowthMax = 264;
  const uint64_t packed_size = read_length(reader);
  const uint64_t size = read_length(reader);
  const std::string_view packed = reader.take(packed_size);
  if (size / kGrowthMax > packed.size()) reader.fail();
  if (!reader.is_good()) return {};
  return {.bytes = packed, .size = size, .is_compressed = true};
}

std::string_view read_expanded(ByteReader& reader, ByteArena& bytes) {
  const StoredString stored = read_compressed(reader);
  if (!reader.claim_kept(stored.size, 2 * stored.size)) return {};
  std::string expanded;
  expanded.reserve(stored.size);
  if (!stored.for_each_piece([&expanded](std::string_view piece) { expanded += piece; })) {
    reader.fail();
    return {};
  }
  return bytes.copy(expanded);
}

// A score as the oldest versions write it: text, or one of three signs.
double read_old_score(ByteReader& reader) {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  const uint8_t size = reader.byte();
  if (size == 255) return -kInfinity;
  if (size == 254) return kInfinity;
  const auto score = size == 253 ? std::nullopt : parse_double(reader.take(size));
  if (!score) reader.fail();
  return score.value_or(0);
}

class CollectionReader {
 public:
  CollectionReader(ByteReader& reader, Value& value, Breath& breath)
      : reader_(reader), value_(value), breath_(breath) {}

  // `each` strings for each element that is counted.
  void strings(uint64_t each = 1) {
    const uint64_t count = read_length(reader_);
    if (!has(count)) return;
    std::vector<std::string_view>& elements = value_.elements;
    for (uint64_t left = count * each; left > 0;) {
      const size_t group = std::min<uint64_t>(left, kStringsAtOnce);
      breath_.work(group);
      if (!reader_.claim(group * kBytesPerElement)) return;
      // The count is not trusted yet, so only a moderate one is reserved for.
      if (elements.empty()) elements.reserve(std::min<uint64_t>(left, kReservedMax));
      elements.resize(elements.size() + group);
      read_group(std::span(elements).last(group));
      left -= group;
    }
  }

  void scored(bool old_scores) {
    const uint64_t count = read_length(reader_);
    if (!has(count)) return;
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) {
      add_string();
      value_.scores.push_back(old_scores ? read_old_score(reader_) : reader_.real());
    }
  }

  void block(bool (*visit)(std::string_view, const VisitElement&)) {
    const std::string_view bytes = read_string(reader_, value_.bytes);
    const bool is_sound = visit(bytes, [this](const store::StringView& element) { add(element); });
    if (!is_sound) reader_.fail();
  }

  // The nodes of a long list: blocks, or single items that are too large for one.
  void nodes(bool are_ziplists) {
    constexpr uint64_t kPlain = 1;
    constexpr uint64_t kPacked = 2;
    const uint64_t count = read_length(reader_);
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) {
      const uint64_t container = are_ziplists ? kPacked : read_length(reader_);
      if (container == kPlain) {
        add_string();
      } else if (container == kPacked) {
        block(are_ziplists ? &visit_ziplist : &visit_listpack);
      } else {
        reader_.fail();
      }
    }
  }

  // Fields with their times: in front of each as Redis has it, less the earliest, or behind it.
  void timed_fields(bool is_valkey) {
    const int64_t earliest = is_valkey ? 0 : reader_.little<int64_t>();
    const uint64_t count = read_length(reader_);
    if (!has(count)) return;
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) {
      const uint64_t behind = is_valkey ? 0 : read_length(reader_);
      add_string();
      add_string();
      if (is_valkey) {
        add_time(reader_.little<int64_t>());
      } else {
        add_time(behind == 0 ? store::kNoExpiry
                             : static_cast<int64_t>(static_cast<uint64_t>(earliest) + behind - 1));
      }
    }
  }

  // All fields, then all values. A listpack of values begins with the id of a template.
  void compact_hash(bool is_listpack) {
    enum FieldsFormat : uint8_t { in_listpack, as_strings };

    const uint64_t format = read_length(reader_);
    if (format > as_strings) return reader_.fail();
    format == in_listpack ? block(&visit_listpack) : strings();
    const size_t fields = value_.elements.size();
    if (is_listpack) block(&visit_listpack);
    for (size_t i = 0; !is_listpack && i < fields && reader_.is_good(); ++i) add_string();
    const size_t first_value = fields + size_t{is_listpack};
    if (value_.elements.size() != first_value + fields) return reader_.fail();
    if (!reader_.claim(2 * fields * sizeof(std::string_view))) return;
    std::vector<std::string_view> pairs;
    pairs.reserve(2 * fields);
    for (size_t i = 0; i < fields; ++i) {
      pairs.push_back(value_.elements[i]);
      pairs.push_back(value_.elements[first_value + i]);
    }
    value_.elements = std::move(pairs);
  }

  // Of a block with fields, values and times in turn; 0 is none.
  void split_times() {
    if (value_.elements.size() % 3 != 0) return reader_.fail();
    std::vector<std::string_view> fields;
    for (size_t i = 0; i < value_.elements.size(); i += 3) {
      const auto time = parse_int64(value_.elements[i + 2]);
      if (!time) return reader_.fail();
      fields.push_back(value_.elements[i]);
      fields.push_back(value_.elements[i + 1]);
      add_time(*time == 0 ? store::kNoExpiry : *time);
    }
    value_.elements = std::move(fields);
  }

  // Of a block with members and scores in turn.
  void split_scores() {
    if (value_.elements.size() % 2 != 0) return reader_.fail();
    std::vector<std::string_view> members;
    for (size_t i = 0; i < value_.elements.size(); i += 2) {
      const auto score = parse_double(value_.elements[i + 1]);
      if (!score) return reader_.fail();
      members.push_back(value_.elements[i]);
      value_.scores.push_back(*score);
    }
    value_.elements = std::move(members);
  }

 private:
  // The view of an element, and its share of the table that finds duplicates.
  static constexpr uint64_t kBytesPerElement = 24;
  static constexpr size_t kStringsAtOnce = 250;  // a divisor of Breath::kUnits
  static constexpr size_t kReservedMax = 16'384;

  // Most strings have a length of one byte, and are read here without the reader's checks.
  void read_group(std::span<std::string_view> strings) {
    constexpr uint8_t kOneByteLengthMax = 0x3F;
    std::string_view rest = reader_.rest();
    for (std::string_view& string : strings) {
      const size_t size = rest.empty() ? 0 : static_cast<uint8_t>(rest.front());
      if (size <= kOneByteLengthMax && size < rest.size()) [[likely]] {
        string = {rest.data() + 1, size};
        rest.remove_prefix(1 + size);
        continue;
      }
      reader_.take(reader_.rest().size() - rest.size());
      string = read_string(reader_, value_.bytes);
      rest = reader_.rest();
    }
    reader_.take(reader_.rest().size() - rest.size());
  }

  // So many strings may follow: each takes a byte at least.
  bool has(uint64_t count) {
    if (count > reader_.rest().size()) reader_.take(count);
    return reader_.is_good();
  }

  void add_time(int64_t expire_at_ms) {
    if (expire_at_ms < 0 && expire_at_ms != store::kNoExpiry) reader_.fail();
    value_.times.push_back(std::min(expire_at_ms, store::kLatestFieldMs));
  }

  void add_string() {
    breath_.work();
    if (!reader_.claim(kBytesPerElement)) return;
    value_.elements.push_back(read_string(reader_, value_.bytes));
  }

  void add(const store::StringView& element) {
    breath_.work();
    if (!reader_.claim(kBytesPerElement)) return;
    value_.elements.push_back(element.is_integer ? copy_integer(element.integer, value_.bytes)
                                                 : element.bytes);
  }

  ByteReader& reader_;
  Value& value_;
  Breath& breath_;
};

// Sets of strings hold each but once.
bool is_sound(const Value& value, Breath& breath) {
  if (value.type == store::Type::string) return value.elements.size() == 1;
  if (value.elements.empty()) return false;
  if (value.type == store::Type::list) return true;
  const size_t step = value.type == store::Type::hash ? 2 : 1;
  if (value.elements.size() % step != 0) return false;
  const auto name_at = [&](size_t i) {
    return store::StringView{.bytes = value.elements[i * step]};
  };
  const size_t names = value.elements.size() / step;
  if (!store::count_names(names, name_at, value.secret, breath).has_no_repeats) return false;
  for (const double score : value.scores) {
    if (std::isnan(score)) return false;
  }
  return true;
}

void read_hash(ValueType type, ByteReader& reader, CollectionReader& collection) {
  if (type == ValueType::hash) {
    collection.strings(2);
  } else if (type == ValueType::hash_zipmap) {
    collection.block(&visit_zipmap);
  } else if (type == ValueType::hash_valkey || type == ValueType::hash_timed) {
    collection.timed_fields(type == ValueType::hash_valkey);
  } else if (type == ValueType::hash_compact || type == ValueType::hash_compact_listpack) {
    collection.compact_hash(type == ValueType::hash_compact_listpack);
  } else if (type == ValueType::hash_timed_listpack) {
    reader.little<int64_t>();  // the earliest time
    collection.block(&visit_listpack);
    collection.split_times();
  } else {
    collection.block(type == ValueType::hash_ziplist ? &visit_ziplist : &visit_listpack);
  }
}

// Returns false unless the type is built into the store.
bool read_as(ValueType type, ByteReader& reader, Value& value, Breath& breath) {
  using store::Type;
  CollectionReader collection(reader, value, breath);
  const auto is = [&value](Type kind) { value.type = kind; };
  switch (type) {
    case ValueType::string:
      is(Type::string);
      value.elements.push_back(read_string(reader, value.bytes));
      return true;
    case ValueType::list:
      is(Type::list);
      collection.strings();
      return true;
    case ValueType::list_ziplist:
      is(Type::list);
      collection.block(&visit_ziplist);
      return true;
    case ValueType::list_ziplists:
    case ValueType::list_listpacks:
      is(Type::list);
      collection.nodes(type == ValueType::list_ziplists);
      return true;
    case ValueType::set:
      is(Type::set);
      collection.strings();
      return true;
    case ValueType::set_intset:
    case ValueType::set_listpack:
      is(Type::set);
      collection.block(type == ValueType::set_intset ? &visit_intset : &visit_listpack);
      return true;
    case ValueType::hash:
    case ValueType::hash_zipmap:
    case ValueType::hash_ziplist:
    case ValueType::hash_listpack:
    case ValueType::hash_valkey:
    case ValueType::hash_timed:
    case ValueType::hash_timed_listpack:
    case ValueType::hash_compact:
    case ValueType::hash_compact_listpack:
      is(Type::hash);
      read_hash(type, reader, collection);
      return true;
    case ValueType::zset:
    case ValueType::zset_2:
      is(Type::zset);
      collection.scored(type == ValueType::zset);
      return true;
    case ValueType::zset_ziplist:
    case ValueType::zset_listpack:
      is(Type::zset);
      collection.block(type == ValueType::zset_ziplist ? &visit_ziplist : &visit_listpack);
      collection.split_scores();
      return true;
    default:
      return false;
  }
}

// Returns the record type whose codec `matches` accepts.
template <class Matches>
std::optional<store::Type> find_record_type(const Matches& matches) {
  for (uint8_t ordinal = 0; ordinal < store::kTypeOrdinals; ++ordinal) {
    const TypeCodec* const codec = find_type_codec(store::Type{ordinal});
    if (codec != nullptr && matches(*codec)) return store::Type{ordinal};
  }
  return std::nullopt;
}

Verdict read_module_value(ByteReader& reader, Value& value, Breath& breath) {
  const ByteReader beginning = reader;
  const ModuleId id = decode_module_id(read_length(reader));
  const std::optional<store::Type> type =
      find_record_type([&id](const TypeCodec& codec) { return codec.module.name == id.name; });
  Verdict verdict = Verdict::unsupported;
  ModuleReader items(reader);
  store::RecordContent content;
  if (type) verdict = find_type_codec(*type)->module.load(items, id.version, breath, content);
  if (!type || verdict == Verdict::unsupported) {
    reader = beginning;
    return Verdict::unsupported;
  }
  if (verdict != Verdict::good || !items.read_end()) return Verdict::damaged;
  value.type = *type;
  value.content = std::move(content);
  return Verdict::good;
}

Verdict read_record_value(ValueType rdb_type, ByteReader& reader, Value& value, Breath& breath) {
  if (rdb_type == ValueType::module) return read_module_value(reader, value, breath);
  const std::optional<store::Type> type = find_record_type([rdb_type](const TypeCodec& codec) {
    return std::ranges::find(codec.native.types, rdb_type) != codec.native.types.end();
  });
  if (!type) return Verdict::unsupported;
  value.type = *type;
  const bool is_loaded =
      find_type_codec(*type)->native.load(rdb_type, reader, breath, value.content);
  return is_loaded && reader.is_good() ? Verdict::good : Verdict::damaged;
}

}  // namespace

uint64_t read_length(ByteReader& reader) {
  constexpr uint8_t kLong = 0x80;
  constexpr uint8_t kLonger = 0x81;
  const uint8_t first = reader.byte();
  if (first < 0x40) return first;
  if (first < 0x80) return (first & 0x3FU) << 8 | reader.byte();
  if (first == kLong) return reader.big(4);
  if (first == kLonger) return reader.big(8);
  reader.fail();
  return 0;
}

std::string_view read_string(ByteReader& reader, ByteArena& bytes) {
  const std::string_view rest = reader.rest();
  const bool is_special = !rest.empty() && static_cast<uint8_t>(rest.front()) >= kSpecial;
  if (!is_special) return reader.take(read_length(reader));
  switch (reader.byte() & 0x3F) {
    case kInt8:
      return copy_integer(static_cast<int8_t>(reader.byte()), bytes);
    case kInt16:
      return copy_integer(reader.little<int16_t>(), bytes);
    case kInt32:
      return copy_integer(reader.little<int32_t>(), bytes);
    case kCompressed:
      return read_expanded(reader, bytes);
    default:
      reader.fail();
      return {};
  }
}

StoredString read_stored_string(ByteReader& reader, ByteArena& bytes) {
  if (reader.rest().starts_with(static_cast<char>(kSpecial | kCompressed))) {
    reader.byte();
    return read_compressed(reader);
  }
  const std::string_view plain = read_string(reader, bytes);
  return {.bytes = plain, .size = plain.size()};
}

Verdict read_value(uint8_t type, ByteReader& reader, Value& value, Breath& breath) {
  const auto rdb_type = static_cast<ValueType>(type);
  if (!read_as(rdb_type, reader, value, breath)) {
    return read_record_value(rdb_type, reader, value, breath);
  }
  return reader.is_good() && is_sound(value, breath) ? Verdict::good : Verdict::damaged;
}

}  // namespace quoris::rdb
