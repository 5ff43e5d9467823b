#include "http/json.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <utility>

namespace quoris::http {

namespace {

// Takes what the parser finds, value by value.
class TreeBuilder {
 public:
  using Document = nlohmann::json;

  explicit TreeBuilder(Json& root) : root_(root) {}

  bool null() { return add({}); }

  bool boolean(bool value) { return add({.kind = Json::Kind::boolean, .is_true = value}); }

  bool number_integer(int64_t value) { return number(fmt::format("{}", value)); }

  bool number_unsigned(uint64_t value) { return number(fmt::format("{}", value)); }

  bool number_float(double /*value*/, const std::string& written) { return number(written); }

  bool string(std::string& value) {
    return add({.kind = Json::Kind::text, .text = std::move(value)});
  }

  bool binary(Document::binary_t& /*value*/) { return false; }

  bool start_object(size_t /*count*/) { return open(Json::Kind::object); }

  bool key(std::string& name) {
    open_.back()->names.push_back(std::move(name));
    return true;
  }

  bool end_object() { return close(); }

  bool start_array(size_t /*count*/) { return open(Json::Kind::array); }

  bool end_array() { return close(); }

  bool parse_error(size_t position, const std::string& /*token*/,
                   const nlohmann::detail::exception& /*error*/) {
    error_ = fmt::format("invalid JSON: syntax error at byte {} of the body", position);
    return false;
  }

  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  bool number(std::string written) {
    return add({.kind = Json::Kind::number, .text = std::move(written)});
  }

  bool add(Json value) { return place(std::move(value)) != nullptr; }

  // Null: there are too many.
  Json* place(Json value) {
    if (++count_ > Json::kValuesMax) {
      error_ = fmt::format("the JSON of the body has more than {} values", Json::kValuesMax);
      return nullptr;
    }
    if (open_.empty()) return &(root_ = std::move(value));
    return &open_.back()->items.emplace_back(std::move(value));
  }

  // The addresses of open values hold: nothing is put beside them until they are closed.
  bool open(Json::Kind kind) {
    if (open_.size() == Json::kDepthMax) {
      error_ = "the JSON of the body is nested too deeply";
      return false;
    }
    Json* const value = place({.kind = kind});
    if (value != nullptr) open_.push_back(value);
    return value != nullptr;
  }

  bool close() {
    open_.pop_back();
    return true;
  }

  Json& root_;
  std::vector<Json*> open_;
  size_t count_ = 0;
  std::string error_;
};

}  // namespace

const Json* Json::find(std::string_view name) const {
  for (size_t i = names.size(); i > 0; --i) {
    if (names[i - 1] == name) return &items[i - 1];
  }
  return nullptr;
}

Result<Json> parse_json(std::string_view text) {
  Json root;
  TreeBuilder builder(root);
  if (!TreeBuilder::Document::sax_parse(text, &builder)) {
    return Error{Errc::invalid_argument, builder.error()};
  }
  return root;
}

}  // namespace quoris::http
