#include "types/loader/value_parts.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "rdb/left_out.h"
#include "rdb/lzf_item.h"
#include "rdb/module_value.h"
#include "rdb/value_writer.h"
#include "types/bloom/packed_numbers.h"
#include "types/json/document/document.h"
#include "types/json/limits.h"
#include "types/json/text/printer.h"
#include "types/stream/rdb_format.h"
#include "types/type_module.h"

namespace quoris::loader {

namespace {

constexpr uint64_t kRunBytes = uint64_t{128} << 10;
// A stream in parts costs a command per entry, and a whole one is compact.
constexpr uint64_t kWholeStreamBytes = 8 * kValuePartBytes;

void expect_item(rdb::ByteReader& reader, rdb::ModuleItem item) {
  if (rdb::read_length(reader) != raw(item)) reader.fail();
}

template <class Number>
Number module_number(rdb::ByteReader& reader) {
  expect_item(reader, rdb::ModuleItem::unsigned_integer);
  const uint64_t value = rdb::read_length(reader);
  if (!std::in_range<Number>(value)) reader.fail();
  return static_cast<Number>(value);
}

double module_double(rdb::ByteReader& reader) {
  expect_item(reader, rdb::ModuleItem::real);
  return reader.real();
}

}  // namespace

ValueSplitter::ValueSplitter(uint8_t rdb_type, ByteInput& input, const SplitOptions& options)
    : rdb_type_(static_cast<rdb::ValueType>(rdb_type)),
      in_(input),
      options_(options),
      start_(input.position()),
      decodes_(options.visit || options.validates) {}

bool ValueSplitter::advance() {
  for (has_visited_ = false; in_.is_good() && !in_.is_waiting() && !has_visited_;) {
    if (string_.stored_left > 0) {
      continue_string();
    } else if (!fields_.empty()) {
      if (read_field(fields_.front())) fields_.remove_prefix(1);
    } else if (step_ != nullptr) {
      (this->*step_)();
    } else {
      outline_.size = outline_.type == Type::string ? string_.size : size();
      release_if_large();
      return in_.is_good();
    }
  }
  return false;
}

void ValueSplitter::begin_value() {
  using enum rdb::ValueType;
  switch (rdb_type_) {
    case string:
      return expect_fields("r", nullptr);
    case list:
    case list_ziplists:
      return read_items(Type::list, "s");
    case list_listpacks:
      return read_items(Type::list, "ns");
    case set:
      return read_items(Type::set, "s");
    case zset:
      return read_items(Type::zset, "st");
    case zset_2:
      return read_items(Type::zset, "s8");
    case hash:
      return read_items(Type::hash, "ss");
    case hash_valkey:
      return read_items(Type::hash, "ss8");
    case hash_timed:
      return read_items(Type::hash, "nss", "8");
    case list_ziplist:
      return read_block(Type::list, "s");
    case set_intset:
    case set_listpack:
      return read_block(Type::set, "s");
    case zset_ziplist:
    case zset_listpack:
      return read_block(Type::zset, "s");
    case hash_zipmap:
    case hash_ziplist:
    case hash_listpack:
      return read_block(Type::hash, "s");
    case hash_timed_listpack:
      return read_block(Type::hash, "8s");
    case hash_compact:
    case hash_compact_listpack:
      return expect_fields({}, &ValueSplitter::read_compact_hash);
    case hash_template:
    case hash_template_listpack:
      break;  // only DumpReader has the templates
    case stream:
    case stream_2:
    case stream_3:
    case stream_4:
    case stream_5:
      return read_items(Type::stream, "ss");
    case module:
      return expect_fields({}, &ValueSplitter::read_module_id);
  }
  step_ = &ValueSplitter::skip_unknown_value;
}

void ValueSplitter::skip_unknown_value() {
  const auto read = [this](rdb::ByteReader& reader) {
    outline_.left_out = rdb::leave_out(raw(rdb_type_), reader);
  };
  if (!in_.parse(read)) return;
  if (outline_.left_out.empty()) in_.fail(fmt::format("unknown value type {}", raw(rdb_type_)));
  step_ = nullptr;
}

uint64_t ValueSplitter::size() const { return in_.position() - start_ + expansion_; }

void ValueSplitter::release_if_large() {
  if (size() <= (outline_.type == Type::stream ? kWholeStreamBytes : kValuePartBytes)) return;
  outline_.is_whole = false;
  const std::string_view bytes = in_.release();
  if (options_.on_release) options_.on_release(bytes);
}

void ValueSplitter::emit(const ValuePart& part) {
  if (!options_.visit || !in_.is_good()) return;
  has_visited_ = true;
  in_.check(options_.visit(part));
}

bool ValueSplitter::read_number(uint64_t& number) {
  return in_.parse([&number](rdb::ByteReader& reader) { number = rdb::read_length(reader); });
}

// --- fields and strings --------------------------------------------------------------------------

// `layout` has a letter per field: s an element, r a string that is visited in runs, n a length,
// t a score as text, and 4 or 8 for so many bytes.
void ValueSplitter::expect_fields(std::string_view layout, Step then) {
  fields_ = layout;
  step_ = then;
}

bool ValueSplitter::read_field(char field) {
  if (field == 's' || field == 'r') return begin_string(field == 's');
  return in_.parse([field](rdb::ByteReader& reader) {
    constexpr uint8_t kFirstSpecialScore = 253;
    if (field == 'n') {
      static_cast<void>(rdb::read_length(reader));
    } else if (field != 't') {
      reader.take(field == '4' ? sizeof(float) : sizeof(double));
    } else if (const uint8_t length = reader.byte(); length < kFirstSpecialScore) {
      reader.take(length);
    }
  });
}

bool ValueSplitter::begin_string(bool is_element) {
  using Use = OpenString::Use;
  constexpr uint8_t kFirstInteger = 0xC0;
  constexpr uint8_t kLzf = 0xC3;
  if (!in_.require(1)) return false;
  const auto first = static_cast<uint8_t>(in_.rest().front());
  OpenString string;
  const auto read = [&](rdb::ByteReader& reader) {
    if (first < kFirstInteger) {
      string.stored_left = string.size = rdb::read_length(reader);
    } else if (first == kLzf) {
      reader.byte();
      string.stored_left = rdb::read_length(reader);
      string.size = rdb::read_length(reader);
      if (string.stored_left == 0 && string.size > 0) reader.fail();
    } else {
      digits_.clear();
      const std::string_view digits = rdb::read_string(reader, digits_);
      string.size = digits.size();
      if (reader.is_good() && !is_element) emit({.bytes = digits});
    }
  };
  if (!in_.parse(read)) return false;
  if (first == kLzf) expansion_ += string.size - std::min(string.size, string.stored_left);
  if (!is_element) {
    string.use = first == kLzf && decodes_ ? Use::expand : Use::emit;
  } else if (!needs_element(string.size)) {
    string.use = Use::skip;
    has_gap_ = true;
  }
  string_ = string;
  return true;
}

bool ValueSplitter::needs_element(uint64_t bytes) const {
  if (!outline_.left_out.empty()) return false;
  if (options_.visit || bytes <= kValuePartBytes) return true;
  // Only parsing tells whether a document is within this release's limits.
  return outline_.type == Type::json &&
         (!options_.validates || bytes > types::json::kDocumentBytesMax);
}

void ValueSplitter::continue_string() {
  using Use = OpenString::Use;
  if (string_.use == Use::expand) return decompress();
  const bool holds = string_.use == Use::hold;
  const std::string_view bytes =
      in_.take(holds ? string_.stored_left : std::min(string_.stored_left, kRunBytes));
  string_.stored_left -= bytes.size();
  if (holds || bytes.empty()) return;
  if (string_.use == Use::emit) emit({.bytes = bytes});
  release_if_large();
}

void ValueSplitter::decompress() {
  uint64_t& left = string_.stored_left;
  while (left > 0 && expanded_.size() < kRunBytes + rdb::kLzfWindow) {
    if (!in_.require(std::min(left, rdb::kLzfItemMax))) return;
    rdb::ByteReader reader(in_.rest().substr(0, left));
    const size_t available = reader.rest().size();
    if (!rdb::expand_lzf_item(reader, expanded_)) return in_.fail();
    left -= in_.take(available - reader.rest().size()).size();
  }
  const size_t count = left == 0 ? expanded_.size() : kRunBytes;
  string_.emitted += count;
  if (left == 0 ? string_.emitted != string_.size : string_.emitted > string_.size)
    return in_.fail();
  emit({.bytes = std::string_view(expanded_).substr(0, count)});
  expanded_.erase(0, count);
  release_if_large();
}

// --- collections ---------------------------------------------------------------------------------

rdb::Verdict ValueSplitter::decode(rdb::ValueType type, std::string_view bytes) {
  rdb::ByteReader reader(bytes);
  rdb::Value value;
  const rdb::Verdict verdict = rdb::read_value(raw(type), reader, value);
  if (verdict == rdb::Verdict::damaged) in_.fail();
  if (verdict == rdb::Verdict::good) emit({.value = &value});
  return verdict;
}

void ValueSplitter::read_block(Type type, std::string_view layout) {
  outline_.type = type;
  expect_fields(layout, &ValueSplitter::end_block);
}

void ValueSplitter::end_block() {
  if (decodes_ && !has_gap_) decode(rdb_type_, in_.held());
  step_ = nullptr;
}

void ValueSplitter::read_compact_hash() {
  outline_.type = Type::hash;
  const auto read = [this](rdb::ByteReader& reader) {
    rdb::Value value;
    if (rdb::read_value(raw(rdb_type_), reader, value) != rdb::Verdict::good) return reader.fail();
    emit({.value = &value});
  };
  if (in_.parse(read)) step_ = nullptr;
}

void ValueSplitter::read_items(Type type, std::string_view layout, std::string_view prefix) {
  outline_.type = type;
  item_layout_ = layout;
  expect_fields(prefix, &ValueSplitter::read_item_count);
}

void ValueSplitter::read_item_count() {
  prefix_ = in_.held();
  if (!read_number(items_left_)) return;
  if (items_left_ == 0 && outline_.type != Type::stream) in_.fail();
  begin_part();
}

void ValueSplitter::begin_part() {
  part_items_ = 0;
  part_begin_ = in_.held().size();
  size_before_part_ = size();
  if (items_left_ > 0) return expect_fields(item_layout_, &ValueSplitter::end_item);
  step_ = outline_.type == Type::stream ? &ValueSplitter::read_stream_state : nullptr;
}

void ValueSplitter::end_item() {
  // The length, the last ID and the number of groups of the oldest stream format.
  constexpr std::string_view kEmptyStreamState("\0\0\0\0", 4);
  ++part_items_;
  if (--items_left_ > 0 && size() - size_before_part_ <= kValuePartBytes) {
    fields_ = item_layout_;
    return;
  }
  if (!std::exchange(has_gap_, false) && decodes_) {
    const bool is_stream = outline_.type == Type::stream;
    std::string part = prefix_;
    rdb::append_length(part, part_items_);
    part += in_.held().substr(part_begin_);
    if (is_stream) part += kEmptyStreamState;
    decode(is_stream ? rdb::ValueType::stream : rdb_type_, part);
  }
  release_if_large();
  begin_part();
}

void ValueSplitter::read_stream_state() {
  const auto read = [this](rdb::ByteReader& reader) {
    outline_.stream = rdb::read_stream_state(rdb_type_, reader);
    if (!outline_.stream) reader.fail();
  };
  if (in_.parse(read)) step_ = nullptr;
}

// --- modules -------------------------------------------------------------------------------------

void ValueSplitter::read_module_id() {
  if (!read_number(module_id_)) return;
  const rdb::ModuleId id = rdb::decode_module_id(module_id_);
  for (const types::TypeModule* type : types::all_types()) {
    if (type->rdb.module.name == id.name) outline_.type = type->info.type;
  }
  if (outline_.type == Type::bloom && id.version == types::bloom::kRdbVersion) {
    step_ = &ValueSplitter::read_bloom_header;
    return;
  }
  if (outline_.type == Type::string || outline_.type == Type::bloom) leave_out_module_value();
  step_ = &ValueSplitter::read_module_item;
}

void ValueSplitter::leave_out_module_value() {
  outline_.left_out = rdb::describe_module_value(rdb::decode_module_id(module_id_).name);
}

void ValueSplitter::read_module_item() {
  using enum rdb::ModuleItem;
  uint64_t number = 0;
  if (!read_number(number)) return;
  if (!outline_.left_out.empty()) release_if_large();
  const auto item = static_cast<rdb::ModuleItem>(number);
  if (item == string) {
    fields_ = "s";
  } else if (item == single || item == real) {
    fields_ = item == single ? "4" : "8";
  } else if (item == signed_integer || item == unsigned_integer) {
    fields_ = "n";
  } else if (item != end) {
    in_.fail();
  } else {
    step_ = nullptr;
    if (has_gap_ || !outline_.left_out.empty()) return;
    if (decode(rdb_type_, in_.held()) == rdb::Verdict::unsupported) leave_out_module_value();
  }
}

void ValueSplitter::read_bloom_header() {
  in_.parse([this](rdb::ByteReader& reader) {
    const auto items = module_number<uint64_t>(reader);
    const auto layers = module_number<uint32_t>(reader);
    const auto flags = module_number<uint32_t>(reader);
    const auto expansion = module_number<uint32_t>(reader);
    if (!reader.is_good()) return;
    types::bloom::pack_numbers(outline_.bloom_header, items, layers, flags, expansion);
    items_left_ = layers;
    step_ = &ValueSplitter::begin_bloom_layer;
  });
}

void ValueSplitter::begin_bloom_layer() {
  if (items_left_ == 0) return end_bloom_filter();
  const auto read = [this](rdb::ByteReader& reader) {
    layer_.shape.capacity = module_number<uint64_t>(reader);
    layer_.shape.error = module_double(reader);
    layer_.shape.hashes = module_number<uint32_t>(reader);
    layer_.shape.bits_per_item = module_double(reader);
    layer_bits_ = module_number<uint64_t>(reader);
    layer_.shape.rounded_log2 = module_number<uint8_t>(reader);
    expect_item(reader, rdb::ModuleItem::string);
  };
  if (in_.parse(read)) expect_fields("r", &ValueSplitter::end_bloom_layer);
}

void ValueSplitter::end_bloom_layer() {
  const auto read = [this](rdb::ByteReader& reader) {
    layer_.items = module_number<uint64_t>(reader);
  };
  if (!in_.parse(read)) return;
  layer_.shape.bytes = string_.size;
  if (layer_bits_ != layer_.shape.bits()) in_.fail();
  layer_.pack(outline_.bloom_header);
  --items_left_;
  step_ = &ValueSplitter::begin_bloom_layer;
}

void ValueSplitter::end_bloom_filter() {
  if (!in_.parse([](rdb::ByteReader& reader) { expect_item(reader, rdb::ModuleItem::end); }))
    return;
  // The filter may be beyond this release's limits.
  if (types::bloom::load_header(outline_.bloom_header) == nullptr) leave_out_module_value();
  step_ = nullptr;
}

ValueOutline split_value(uint8_t rdb_type, ByteInput& input, const SplitOptions& options) {
  ValueSplitter splitter(rdb_type, input, options);
  for (bool has_ended = false; !has_ended && input.is_good();) has_ended = splitter.advance();
  return splitter.take_outline();
}

std::string json_text_of(const rdb::Value& value) {
  namespace json = types::json;
  const store::RecordContent& content = value.content;
  Breath breath;
  json::Printer printer(breath);
  printer.value(content.large ? static_cast<const json::Document&>(*content.large).root()
                              : json::Value(content.block.data()));
  return std::string(printer.text());
}

const store::StreamValue& stream_of(const rdb::Value& value) {
  return static_cast<const store::StreamValue&>(*value.content.large);
}

}  // namespace quoris::loader
