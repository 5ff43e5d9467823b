#include "tools/keys/value_parts.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "rdb/left_out.h"
#include "rdb/lzf_item.h"
#include "rdb/module_value.h"
#include "rdb/value_types.h"
#include "rdb/value_writer.h"
#include "types/bloom/dump_formats.h"
#include "types/bloom/packed_numbers.h"
#include "types/json/document/document.h"
#include "types/json/limits.h"
#include "types/json/text/printer.h"
#include "types/stream/rdb_format.h"
#include "types/type_module.h"

namespace quoris::tools {

namespace {

class ValueSplitter {
 public:
  ValueSplitter(uint8_t rdb_type, ByteInput& input, const SplitOptions& options)
      : rdb_type_(static_cast<rdb::ValueType>(rdb_type)),
        in_(input),
        options_(options),
        start_(input.position()),
        decodes_(options.visit || options.validates) {}

  ValueOutline run() {
    read_by_type();
    if (outline_.type != Type::string) outline_.size = size();
    release_if_large();
    return std::move(outline_);
  }

 private:
  using Type = store::Type;

  static constexpr uint64_t kRunBytes = uint64_t{128} << 10;
  // A stream in parts costs a command per entry, and a whole one is compact.
  static constexpr uint64_t kWholeStreamBytes = 8 * kValuePartBytes;

  struct StringHeader {
    uint64_t stored = 0;
    uint64_t size = 0;
    bool is_compressed = false;
    std::string_view digits = {};  // an integer has no further bytes
  };

  void read_by_type() {
    using enum rdb::ValueType;
    switch (rdb_type_) {
      case string:
        outline_.size = read_runs();
        return;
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
        read_fields("8");
        return read_items(Type::hash, "nss");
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
      case stream:
      case stream_2:
      case stream_3:
      case stream_4:
      case stream_5:
        read_items(Type::stream, "ss");
        return read_stream_state();
      case module:
        return read_module_value();
    }
    in_.parse([this](rdb::ByteReader& reader) {
      outline_.left_out = rdb::leave_out(raw(rdb_type_), reader);
    });
    if (outline_.left_out.empty()) in_.fail(fmt::format("unknown value type {}", raw(rdb_type_)));
  }

  [[nodiscard]] uint64_t size() const { return in_.position() - start_ + expansion_; }

  void release_if_large() {
    if (size() <= (outline_.type == Type::stream ? kWholeStreamBytes : kValuePartBytes)) return;
    outline_.is_whole = false;
    const std::string_view bytes = in_.release();
    if (options_.on_release) options_.on_release(bytes);
  }

  void emit(const ValuePart& part) {
    if (options_.visit && in_.is_good()) in_.check(options_.visit(part));
  }

  uint64_t number() {
    uint64_t number = 0;
    in_.parse([&number](rdb::ByteReader& reader) { number = rdb::read_length(reader); });
    return number;
  }

  uint8_t byte() { return rdb::ByteReader(in_.take(1)).byte(); }

  // --- strings ----------------------------------------------------------------------------------

  StringHeader read_string_header() {
    constexpr uint8_t kFirstInteger = 0xC0;
    constexpr uint8_t kLzf = 0xC3;
    StringHeader header;
    const uint8_t first = in_.fill(1) ? static_cast<uint8_t>(in_.rest().front()) : uint8_t{0};
    if (first < kFirstInteger) {
      header.stored = header.size = number();
    } else if (first == kLzf) {
      in_.take(1);
      header = {.stored = number(), .size = number(), .is_compressed = true};
      expansion_ += header.size - std::min(header.size, header.stored);
    } else {
      digits_.clear();
      in_.parse(
          [&](rdb::ByteReader& reader) { header.digits = rdb::read_string(reader, digits_); });
      header.size = header.digits.size();
    }
    return header;
  }

  void pass_bytes(uint64_t count, bool emits) {
    for (; count > 0 && in_.is_good(); count -= std::min(count, kRunBytes)) {
      const std::string_view bytes = in_.take(std::min(count, kRunBytes));
      if (emits) emit({.bytes = bytes});
      release_if_large();
    }
  }

  // Emits a string as runs of bytes, and returns its length.
  uint64_t read_runs() {
    const StringHeader header = read_string_header();
    if (!header.digits.empty()) {
      emit({.bytes = header.digits});
    } else if (header.is_compressed && decodes_) {
      decompress(header);
    } else {
      pass_bytes(header.stored, true);
    }
    return header.size;
  }

  void decompress(const StringHeader& header) {
    std::string out;
    uint64_t emitted = 0;
    for (uint64_t left = header.stored; left > 0 && in_.is_good();) {
      in_.fill(std::min(left, rdb::kLzfItemMax));
      rdb::ByteReader reader(in_.rest().substr(0, left));
      const size_t available = reader.rest().size();
      if (!rdb::expand_lzf_item(reader, out)) return in_.fail();
      left -= in_.take(available - reader.rest().size()).size();
      if (emitted + out.size() > header.size) return in_.fail();
      if (out.size() < kRunBytes + rdb::kLzfWindow) continue;
      emit({.bytes = std::string_view(out).substr(0, kRunBytes)});
      out.erase(0, kRunBytes);
      emitted += kRunBytes;
      release_if_large();
    }
    if (emitted + out.size() != header.size) return in_.fail();
    emit({.bytes = out});
  }

  void read_element() {
    const StringHeader header = read_string_header();
    if (needs_element(header.size)) {
      in_.take(header.stored);
    } else {
      has_gap_ = true;
      pass_bytes(header.stored, false);
    }
  }

  [[nodiscard]] bool needs_element(uint64_t bytes) const {
    if (!outline_.left_out.empty()) return false;
    if (options_.visit || bytes <= kValuePartBytes) return true;
    // Only parsing tells whether a document is within this release's limits.
    return outline_.type == Type::json &&
           (!options_.validates || bytes > types::json::kDocumentBytesMax);
  }

  // --- collections ------------------------------------------------------------------------------

  // `layout` has a letter per field: s a string, n a length, t a score as text, 8 eight bytes.
  void read_fields(std::string_view layout) {
    constexpr uint8_t kFirstSpecialScore = 253;
    for (const char field : layout) {
      if (field == 's') {
        read_element();
      } else if (field == 'n') {
        number();
      } else if (field == '8') {
        in_.take(sizeof(uint64_t));
      } else if (const uint8_t length = byte(); length < kFirstSpecialScore) {
        in_.take(length);
      }
    }
  }

  rdb::Verdict decode(rdb::ValueType type, std::string_view bytes) {
    rdb::ByteReader reader(bytes);
    rdb::Value value;
    const rdb::Verdict verdict = rdb::read_value(raw(type), reader, value);
    if (verdict == rdb::Verdict::damaged) in_.fail();
    if (verdict == rdb::Verdict::good) emit({.value = &value});
    return verdict;
  }

  void read_block(Type type, std::string_view layout) {
    outline_.type = type;
    read_fields(layout);
    if (decodes_ && !has_gap_) decode(rdb_type_, in_.held());
  }

  void read_items(Type type, std::string_view layout) {
    // The length, the last ID and the number of groups of the oldest stream format.
    constexpr std::string_view kEmptyStreamState("\0\0\0\0", 4);
    outline_.type = type;
    const std::string prefix(in_.held());
    uint64_t left = number();
    if (left == 0 && type != Type::stream) in_.fail();
    while (left > 0 && in_.is_good()) {
      const size_t begin = in_.held().size();
      const uint64_t size_before = size();
      uint64_t count = 0;
      for (; count < left && size() - size_before <= kValuePartBytes && in_.is_good(); ++count) {
        read_fields(layout);
      }
      left -= count;
      if (!std::exchange(has_gap_, false) && decodes_) {
        std::string part = prefix;
        rdb::append_length(part, count);
        part += in_.held().substr(begin);
        if (type == Type::stream) part += kEmptyStreamState;
        decode(type == Type::stream ? rdb::ValueType::stream : rdb_type_, part);
      }
      release_if_large();
    }
  }

  void read_stream_state() {
    in_.parse([this](rdb::ByteReader& reader) {
      outline_.stream = rdb::read_stream_state(rdb_type_, reader);
    });
  }

  // --- modules ----------------------------------------------------------------------------------

  void read_module_value() {
    const rdb::ModuleId id = rdb::decode_module_id(number());
    const auto leave_out = [&] { outline_.left_out = rdb::describe_module_value(id.name); };
    for (const types::TypeModule* type : types::all_types()) {
      if (type->rdb.module.name == id.name) outline_.type = type->info.type;
    }
    if (outline_.type == Type::bloom && id.version == types::bloom::kRdbVersion) {
      if (!read_bloom_filter()) leave_out();
      return;
    }
    if (outline_.type == Type::string || outline_.type == Type::bloom) leave_out();
    read_module_items();
    if (has_gap_ || !outline_.left_out.empty()) return;
    if (decode(rdb_type_, in_.held()) == rdb::Verdict::unsupported) leave_out();
  }

  void read_module_items() {
    using enum rdb::ModuleItem;
    while (in_.is_good()) {
      const auto item = static_cast<rdb::ModuleItem>(number());
      if (item == end) return;
      if (item == string) {
        read_element();
      } else if (item == single || item == real) {
        in_.take(item == single ? sizeof(float) : sizeof(double));
      } else if (item == signed_integer || item == unsigned_integer) {
        number();
      } else {
        in_.fail();
      }
      if (!outline_.left_out.empty()) release_if_large();
    }
  }

  void expect(rdb::ModuleItem item) {
    if (number() != raw(item)) in_.fail();
  }

  template <class Number>
  Number module_number() {
    expect(rdb::ModuleItem::unsigned_integer);
    const uint64_t value = number();
    if (!std::in_range<Number>(value)) in_.fail();
    return static_cast<Number>(value);
  }

  double module_double() {
    expect(rdb::ModuleItem::real);
    return rdb::ByteReader(in_.take(sizeof(double))).real();
  }

  // Returns false if the filter is beyond this release's limits.
  bool read_bloom_filter() {
    const auto items = module_number<uint64_t>();
    const auto layers = module_number<uint32_t>();
    const auto flags = module_number<uint32_t>();
    const auto expansion = module_number<uint32_t>();
    types::bloom::pack_numbers(outline_.bloom_header, items, layers, flags, expansion);
    for (uint32_t i = 0; i < layers && in_.is_good(); ++i) {
      types::bloom::LayerHeader layer;
      layer.shape.capacity = module_number<uint64_t>();
      layer.shape.error = module_double();
      layer.shape.hashes = module_number<uint32_t>();
      layer.shape.bits_per_item = module_double();
      const auto bits = module_number<uint64_t>();
      layer.shape.rounded_log2 = module_number<uint8_t>();
      expect(rdb::ModuleItem::string);
      layer.shape.bytes = read_runs();
      layer.items = module_number<uint64_t>();
      if (bits != layer.shape.bits()) in_.fail();
      layer.pack(outline_.bloom_header);
    }
    expect(rdb::ModuleItem::end);
    return types::bloom::load_header(outline_.bloom_header) != nullptr;
  }

  rdb::ValueType rdb_type_;
  ByteInput& in_;
  const SplitOptions& options_;
  uint64_t start_;
  bool decodes_;
  uint64_t expansion_ = 0;  // what decompression adds to the bytes read
  bool has_gap_ = false;    // an element of the current part was skipped
  ByteArena digits_;
  ValueOutline outline_;
};

}  // namespace

ValueOutline split_value(uint8_t rdb_type, ByteInput& input, const SplitOptions& options) {
  return ValueSplitter(rdb_type, input, options).run();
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

}  // namespace quoris::tools
