#include "search/index/document_reader.h"

#include <algorithm>
#include <span>

#include "search/vector/elements.h"
#include "store/collections/hash/hash_value.h"
#include "types/json/document/document.h"
#include "types/json/limits.h"

namespace quoris::search {
namespace {

static_assert(kBeforeAllExpiry == store::HashView::kNothingOver);

// A document is indexed in one step on every replica, with up to 27 bytes of memory for each byte.
constexpr size_t kIndexedBytesMax = size_t{8} << 20;

size_t indexed_bytes(const FieldContent& content) {
  size_t bytes = content.numbers.size() * sizeof(double);
  for (const std::string_view text : content.texts) bytes += text.size();
  return bytes;
}

// Adds values to one field's content. Each function returns false for a value of the wrong type,
// or if memory is refused.
class ContentBuilder {
 public:
  using Json = types::json::Value;
  using JsonKind = types::json::Kind;

  ContentBuilder(const Field& field, FieldContent& content, MemoryCharge& memory)
      : field_(field), content_(content), memory_(memory) {}

  bool add_hash_value(const store::StringView& value) {
    return add_hash_text(value.text(content_.digits));
  }

  bool add_hash_text(std::string_view text) {
    content_.is_present = true;
    if (field_.type == FieldType::vector) {
      if (text.size() != blob_bytes(field_.vector) || !memory_.add(text.size())) return false;
      content_.vectors = text;
      return true;
    }
    if (field_.type != FieldType::numeric) return add_string(text);
    const std::optional<double> number = parse_field_number(text);
    if (number) content_.numbers.push_back(*number);
    return number.has_value();
  }

  // Only a path's single match may be a boolean, or an array of values.
  bool add_matches(std::span<const Json> matches) {
    content_.is_present = !matches.empty();
    if (matches.size() == 1) {
      const Json only = matches[0];
      if (only.kind() == JsonKind::boolean && field_.type == FieldType::tag) {
        return add_string(only.boolean() ? "true" : "false");
      }
      if (is_list_of_values(only)) return add_items(only);
    }
    return std::ranges::all_of(matches, [this](Json match) { return add_match(match); });
  }

  // Checks a path's matches by the rules of add_matches(), but keeps only the last value. Returns
  // the indexed bytes of all values, or nothing if the field is rejected.
  std::optional<size_t> check_matches(const FieldPath& path, Json root, Work& work,
                                      Breath& breath) {
    keeps_values_ = false;
    Json first;
    size_t count = 0;
    const auto check = [&](Json match) {
      if (++count > 1) return (count > 2 || add_match(first)) && add_match(match);
      first = match;
      return true;
    };
    if (!path.all_matches(root, work, breath, check)) return std::nullopt;
    if (count == 1 && !add_matches({&first, 1})) return std::nullopt;
    work.spend(discarded_values_);
    return discarded_bytes_ + indexed_bytes(content_);
  }

 private:
  // A path can match one value many times, so the matches could be far larger than any document.
  bool add_match(Json match) {
    matched_bytes_ += match.packed_size();
    return matched_bytes_ <= types::json::kDocumentBytesMax && add_json(match);
  }

  void discard_values() {
    ++discarded_values_;
    discarded_bytes_ += indexed_bytes(content_);
    content_.texts.clear();
    content_.numbers.clear();
    content_.vectors.clear();
  }

  template <class Items>
  [[nodiscard]] bool may_append(const Items& items, size_t count = 1) {
    if (items.size() + count <= items.capacity()) return true;
    const size_t growth = std::max(items.capacity(), count) * sizeof(items[0]);
    return memory_.ask(2 * growth) && memory_.add(growth);
  }

  [[nodiscard]] bool is_list_of_values(Json value) const {
    if (value.kind() != JsonKind::array) return false;
    if (field_.type != FieldType::vector) return true;
    const auto first = value.at(0);
    return first && first->value.kind() == JsonKind::array;
  }

  bool add_items(Json array) {
    types::json::Item item;
    for (auto items = array.items(); items.next(item);) {
      if (!add_json(item.value)) return false;
    }
    return true;
  }

  bool add_json(Json value) {
    if (!keeps_values_) discard_values();
    if (value.kind() == JsonKind::null) return true;
    if (field_.type == FieldType::vector) return add_vector(value);
    if (field_.type != FieldType::numeric) {
      return value.kind() == JsonKind::string && add_string(value.string());
    }
    if (!value.is_number()) return false;
    // The document will be rejected, so the remaining numbers need no memory.
    if (!field_.no_index && indexed_bytes(content_) > kIndexedBytesMax) return true;
    if (!may_append(content_.numbers)) return false;
    const double number = types::json::as_double(value.number());
    content_.numbers.push_back(number == 0 ? 0 : number);
    return true;
  }

  bool add_vector(Json array) {
    if (array.kind() != JsonKind::array || array.size() != field_.vector.dimensions) return false;
    if (!may_append(content_.vectors, blob_bytes(field_.vector))) return false;
    types::json::Item item;
    for (auto items = array.items(); items.next(item);) {
      if (!item.value.is_number()) return false;
      append_element(content_.vectors, field_.vector.type,
                     types::json::as_double(item.value.number()));
    }
    return true;
  }

  bool add_string(std::string_view text) {
    if (!may_append(content_.texts)) return false;
    content_.texts.push_back(text);
    if (field_.type != FieldType::geo) return true;
    std::optional<command::geo::Place> place = parse_field_place(text);
    if (!place || !may_append(content_.numbers)) return false;
    // The geohash of the map's eastern or northern edge would lie outside all squares.
    constexpr double kInside = 1e-9;
    place->longitude = std::min(place->longitude, command::geo::kLongitudeMax - kInside);
    place->latitude = std::min(place->latitude, command::geo::kLatitudeMax - kInside);
    content_.numbers.push_back(command::geo::score_of(*place));
    return true;
  }

  const Field& field_;
  FieldContent& content_;
  MemoryCharge& memory_;
  size_t matched_bytes_ = 0;
  bool keeps_values_ = true;
  size_t discarded_values_ = 0;
  size_t discarded_bytes_ = 0;
};

enum class FieldVerdict : uint8_t { valid, invalid, too_large };

FieldVerdict valid_if(bool is_valid) {
  return is_valid ? FieldVerdict::valid : FieldVerdict::invalid;
}

// `add(position, builder)` adds the values of one field, and returns a FieldVerdict.
template <class Add>
DocumentReader::Contents read_contents(const Schema& schema, Work& work, MemoryCharge& memory,
                                       const Add& add) {
  constexpr size_t kStepsPerField = 10;
  std::vector<FieldContent> contents(schema.fields.size());
  size_t bytes = 0;
  for (size_t i = 0; i < contents.size(); ++i) {
    const auto position = static_cast<uint16_t>(i);
    ContentBuilder builder(schema.fields[i], contents[i], memory);
    if (const FieldVerdict verdict = add(i, builder); verdict != FieldVerdict::valid) {
      return RejectedField{.position = position,
                           .is_too_large = verdict == FieldVerdict::too_large};
    }
    if (schema.key_type == KeyType::json) work.spend(contents[i].vectors.size() / 4);
    work.spend(kStepsPerField + contents[i].texts.size() + contents[i].numbers.size());
    if (!schema.fields[i].no_index) bytes += indexed_bytes(contents[i]);
    if (bytes > kIndexedBytesMax) return RejectedField{.position = position, .is_too_large = true};
  }
  return contents;
}

int64_t due_time_of(int64_t expire_at_ms) {
  return expire_at_ms == store::kNoExpiry ? kNeverDue : expire_at_ms;
}

}  // namespace

DocumentReader::DocumentReader(const Schema& schema, Breath& breath)
    : schema_(schema), breath_(breath) {
  if (schema.key_type != KeyType::json) return;
  paths_.reserve(schema.fields.size());
  for (const Field& field : schema.fields) paths_.emplace_back(field.identifier);
}

std::optional<DueTimes> DocumentReader::due_times(const store::Entry& entry, int64_t over_ms,
                                                  Work& work) const {
  const bool is_json = schema_.key_type == KeyType::json;
  if (entry.type() != (is_json ? store::Type::json : store::Type::hash)) return std::nullopt;
  if (store::is_part_version(entry.version())) return std::nullopt;
  DueTimes due{.key_ms = due_time_of(entry.expire_at_ms())};
  if (is_json || !entry.has_field_times()) return due;

  const store::HashView hash(entry, over_ms);
  bool has_indexed_field = false;
  for (const Field& field : schema_.fields) {
    if (const auto found = hash.find_timed(field.identifier)) {
      has_indexed_field = true;
      due.field_ms = std::min(due.field_ms, due_time_of(found->expire_at_ms));
    }
  }
  if (has_indexed_field) return due;
  due.field_ms = kBeforeAllExpiry;
  hash.for_each([&](const store::StringView&, const store::StringView&, int64_t at_ms) {
    work.spend(2);
    breath_.work();
    due.field_ms = std::max(due.field_ms, due_time_of(at_ms));
    return due.field_ms != kNeverDue;
  });
  return due.field_ms == kBeforeAllExpiry ? std::nullopt : std::optional(due);
}

DocumentReader::Contents DocumentReader::read(const store::Entry& entry, int64_t over_ms,
                                              Work& work, MemoryCharge& memory) const {
  if (entry.type() == store::Type::json)
    return read_json(types::json::root_of(entry), work, memory);
  return read_contents(schema_, work, memory, [&](size_t field, ContentBuilder& builder) {
    const auto value = store::HashView(entry, over_ms).find(schema_.fields[field].identifier);
    return valid_if(!value || builder.add_hash_value(*value));
  });
}

bool DocumentReader::accepts(const store::Entry& entry, int64_t over_ms, Work& work) const {
  if (!due_times(entry, over_ms, work)) return false;
  MemoryCharge unlimited;
  // The fields of a hash are views, except for one vector each.
  if (entry.type() != store::Type::json) return read(entry, over_ms, work, unlimited).has_value();
  size_t bytes = 0;
  for (size_t i = 0; i < paths_.size(); ++i) {
    const Field& field = schema_.fields[i];
    FieldContent content;
    const std::optional<size_t> field_bytes =
        ContentBuilder(field, content, unlimited)
            .check_matches(paths_[i], types::json::root_of(entry), work, breath_);
    if (!field_bytes) return false;
    if (!field.no_index) bytes += *field_bytes;
  }
  return bytes <= kIndexedBytesMax;
}

DocumentReader::Contents DocumentReader::read_json(types::json::Value root, Work& work,
                                                   MemoryCharge& memory) const {
  return read_contents(schema_, work, memory, [&](size_t field, ContentBuilder& builder) {
    const auto matches = paths_[field].find(root, work, breath_, memory);
    return matches ? valid_if(builder.add_matches(*matches)) : FieldVerdict::too_large;
  });
}

DocumentReader::Contents DocumentReader::read_pairs(
    std::span<const std::string_view> names_and_values, Work& work, MemoryCharge& memory) const {
  return read_contents(schema_, work, memory, [&](size_t field, ContentBuilder& builder) {
    breath_.work(names_and_values.size() / 32);
    for (size_t end = names_and_values.size(); end >= 2; end -= 2) {
      if (names_and_values[end - 2] != schema_.fields[field].identifier) continue;
      return valid_if(builder.add_hash_text(names_and_values[end - 1]));
    }
    return FieldVerdict::valid;
  });
}

}  // namespace quoris::search
