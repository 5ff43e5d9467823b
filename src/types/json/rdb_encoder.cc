// The text's length comes before the text, so the encoder prints a frozen view twice.
#include "types/json/rdb_encoder.h"

#include <optional>
#include <string_view>
#include <vector>

#include "rdb/snapshot/value_encoder.h"
#include "types/json/document/document.h"
#include "types/json/text/printer.h"

namespace quoris::types::json {

namespace {

// Prints a value as minified text, piece by piece.
class PiecewisePrinter {
 public:
  PiecewisePrinter(Value root, size_t piece_bytes) : next_(root), piece_bytes_(piece_bytes) {}

  // Returns true at the end.
  [[nodiscard]] bool print(Printer& out) {
    while (out.text().size() < piece_bytes_) {
      if (!string_.empty()) {
        continue_string(out);
      } else if (next_) {
        begin(*next_, out);
        next_.reset();
      } else if (!open_.empty()) {
        continue_container(out);
      } else {
        return true;
      }
    }
    return false;
  }

 private:
  struct Open {
    Items items;
    Kind kind;
  };

  void begin(Value value, Printer& out) {
    if (value.packed_size() <= piece_bytes_) return out.value(value);
    if (value.has_items()) {
      out.verbatim(value.kind() == Kind::array ? "[" : "{");
      open_.push_back({.items = value.items(), .kind = value.kind()});
    } else {
      out.verbatim("\"");
      string_ = value.string();
    }
  }

  void continue_string(Printer& out) {
    const std::string_view part = string_.substr(0, piece_bytes_);
    string_.remove_prefix(part.size());
    out.escaped(part);
    if (string_.empty()) out.verbatim("\"");
  }

  void continue_container(Printer& out) {
    const bool is_array = open_.back().kind == Kind::array;
    Item item;
    if (!open_.back().items.next(item)) {
      out.verbatim(is_array ? "]" : "}");
      return open_.pop_back();
    }
    next_ = item.value;
    if (item.index > 0) out.verbatim(",");
    if (is_array) return;
    out.verbatim("\"");
    out.escaped(item.name);
    out.verbatim("\":");
  }

  std::optional<Value> next_;
  std::string_view string_;  // the rest of a long string
  std::vector<Open> open_;
  size_t piece_bytes_;
};

class DocumentEncoder final : public rdb::ValueEncoder {
 public:
  DocumentEncoder(const Document& document, rdb::Spool& spool)
      : frozen_(document.share()), spool_(spool), pieces_(frozen_->root(), spool.piece_bytes()) {}

  [[nodiscard]] bool read(const store::Entry& /*entry*/, std::string& out) override {
    rdb::ModuleWriter items(out);
    Printer printer(spool_.breath());
    const bool is_last = pieces_.print(printer);
    if (is_measured_) {
      if (!printer.text().empty()) items.append(printer.text());
      if (is_last) items.write_end();
      return is_last;
    }
    length_ += printer.text().size();
    if (is_last) {
      is_measured_ = true;
      items.begin_string(length_);
      pieces_ = PiecewisePrinter(frozen_->root(), spool_.piece_bytes());
    }
    return false;
  }

  [[nodiscard]] bool before_change(const store::Entry& /*entry*/,
                                   const store::ValueChange& /*change*/) override {
    return true;
  }

  [[nodiscard]] bool copies_on_write() const override { return true; }

 private:
  std::unique_ptr<const Document> frozen_;
  rdb::Spool& spool_;
  PiecewisePrinter pieces_;
  uint64_t length_ = 0;
  bool is_measured_ = false;
};

}  // namespace

std::unique_ptr<rdb::ValueEncoder> begin_encoding(const store::Entry& entry, rdb::Spool& spool,
                                                  std::string& /*out*/, rdb::Dialect /*dialect*/) {
  return std::make_unique<DocumentEncoder>(store::record_value<Document>(entry), spool);
}

}  // namespace quoris::types::json
