#include "tools/common/server_indexes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "resp/refusals.h"
#include "search/schema/dump.h"
#include "search/schema/errors.h"
#include "search/schema/keywords.h"
#include "search/schema/parser.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

std::string info_word(const resp::Value& value) {
  return value.kind == resp::Value::Kind::integer ? std::to_string(value.integer) : value.text;
}

// Returns FT.CREATE up to the word SCHEMA.
std::vector<std::string> index_words_of_info(const resp::Value& info) {
  const resp::Value definition = field_of(info, "index_definition");
  std::vector<std::string> words = {"FT.CREATE", field_of(info, "index_name").text, "ON",
                                    field_of(definition, "key_type").text};
  const auto add_list = [&words](const char* keyword, const resp::Value& list) {
    if (list.kind != resp::Value::Kind::array) return;
    words.insert(words.end(), {keyword, std::to_string(list.items.size())});
    for (const resp::Value& item : list.items) words.push_back(item.text);
  };
  add_list("PREFIX", field_of(definition, "prefixes"));
  add_list("STOPWORDS", field_of(info, "stopwords_list"));
  for (std::string_view name : {"default_language", "default_score", "filter", "language_field",
                                "score_field", "payload_field"}) {
    const std::string value = field_of(definition, name).text;
    if (name.starts_with("default_")) name.remove_prefix(name.find('_') + 1);
    if (!value.empty()) words.insert(words.end(), {std::string(name), value});
  }
  words.emplace_back("SCHEMA");
  return words;
}

// An attribute is a list of pairs, which its flags follow.
void add_attribute_words(const resp::Value& attribute, std::vector<std::string>& words) {
  constexpr size_t kNamingItems = 6;
  words.insert(words.end(),
               {field_of(attribute, "identifier").text, "AS", field_of(attribute, "attribute").text,
                field_of(attribute, "type").text});
  std::vector<std::string> options;
  for (const std::string_view name :
       {"WEIGHT", "SEPARATOR", "data_type", "dim", "distance_metric", "M", "ef_construction"}) {
    const std::string value = info_word(field_of(attribute, name));
    if (value.empty()) continue;
    options.insert(options.end(), {std::string(name == "data_type" ? "TYPE" : name), value});
  }
  if (words.back() == "VECTOR") {
    words.insert(words.end(),
                 {field_of(attribute, "algorithm").text, std::to_string(options.size())});
  }
  words.insert(words.end(), options.begin(), options.end());
  for (size_t i = kNamingItems; i < attribute.items.size(); ++i) {
    const std::string& word = attribute.items[i].text;
    if (std::ranges::count(search::kFieldFlags, word, &search::FieldFlag::word) > 0) {
      words.push_back(word);
    }
  }
}

Status read_indexes_of(Client& server, IndexDefinitions& found, LeftOut& unsupported) {
  found = {};
  const Result<resp::Value> names = server.call({"FT._LIST"});
  if (!names) return names.error();
  if (!names->text.starts_with("ERR unknown")) found.refusal = resp::error_in(*names);
  if (names->items.empty()) return ok();
  const Result<resp::Value> stored = server.call({"FT._LIST", "CATALOG"});
  if (!stored) return stored.error();
  if (stored->items.empty() && resp::error_in(*stored).empty()) {
    Result<search::Catalog> catalog = search::Catalog::decode(stored->text);
    if (!catalog) return catalog.error();
    found.catalog = std::move(*catalog);
    return ok();
  }
  found.is_exact = false;
  for (const resp::Value& name : names->items) {
    const Result<resp::Value> info = server.call({"FT.INFO", name.text});
    if (!info) return info.error();
    if (Result<search::Schema> schema = schema_of_info(*info)) {
      found.catalog.put(std::make_shared<const search::Schema>(std::move(*schema)));
    } else {
      unsupported.add(search::refused_index_kind(schema.error().message), name.text);
    }
  }
  return ok();
}

}  // namespace

Result<IndexDefinitions> read_indexes(Site& site, LeftOut& unsupported) {
  IndexDefinitions found;
  const Status done =
      site.retry([&] { return read_indexes_of(site.owner_of({}), found, unsupported); });
  if (!done) return done.error();
  return found;
}

Result<search::Schema> schema_of_info(const resp::Value& info) {
  const resp::Value attributes = field_of(info, "attributes");
  Result<search::Schema> schema =
      Error{Errc::unsupported, info.text.empty() ? "FT.INFO lists no attributes" : info.text};
  // Each field gets a command of its own, so that its name is never taken for an option.
  for (const resp::Value& attribute : attributes.items) {
    std::vector<std::string> words = {"FT.ALTER", "", "SCHEMA", "ADD"};
    if (!schema) words = index_words_of_info(info);
    add_attribute_words(attribute, words);
    const std::vector<std::string_view> views(words.begin(), words.end());
    schema = schema ? search::parse_alter(std::move(*schema), views) : search::parse_create(views);
    if (!schema) break;
  }
  return schema;
}

bool is_same_index(search::Schema one, search::Schema other, bool is_exact) {
  if (is_exact) return one == other;
  for (search::Schema* const schema : {&one, &other}) {
    for (search::Field& field : schema->fields) {
      field.vector.ef_runtime = 0;
      field.vector.epsilon = 0;
    }
  }
  return one == other;
}

std::vector<std::string> compare_indexes(const IndexDefinitions& source,
                                         const IndexDefinitions& target, bool allows_extra) {
  const bool is_exact = source.is_exact && target.is_exact;
  std::vector<std::string> lines;
  const auto compare = [&](std::string_view kind, const auto& wanted, const auto& found,
                           const auto& is_same) {
    const auto report = [&](const std::string& name, std::string_view what) {
      lines.push_back(fmt::format("{} {}: {}", kind, quote_for_display(name), what));
    };
    for (const auto& each : wanted) {
      if (!found.contains(each.first)) {
        report(each.first, "missing in the target");
      } else if (!is_same(each.second, found.at(each.first))) {
        report(each.first, "not as in the source");
      }
    }
    for (const auto& each : found) {
      if (!allows_extra && !wanted.contains(each.first)) report(each.first, "only in the target");
    }
  };
  compare("index", source.catalog.indexes(), target.catalog.indexes(),
          [is_exact](const auto& one, const auto& other) {
            return is_same_index(*one, *other, is_exact);
          });
  if (is_exact)
    compare("alias", source.catalog.aliases(), target.catalog.aliases(), std::equal_to());
  return lines;
}

}  // namespace quoris::tools
