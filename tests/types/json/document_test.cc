// Random edits of a Document, compared with a naive tree.
#include "types/json/document/document.h"

#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <vector>

#include "tests/store/test_rng.h"

namespace quoris::types::json::document_test {
namespace {

struct Node {
  Kind kind = Kind::integer;
  std::string name = {};
  std::string text = {};
  int64_t number = 0;
  std::vector<Node> items = {};
};

std::string run_of(const std::vector<Node>& items, Kind kind);

std::string packed_of(const Node& node) {
  std::string out;
  if (node.kind == Kind::integer) {
    packed::append_number(out, node.number);
    return out;
  }
  const std::string body = node.kind == Kind::string ? node.text : run_of(node.items, node.kind);
  packed::append_header(out, node.kind, body.size());
  return out + body;
}

std::string run_of(const std::vector<Node>& items, Kind kind) {
  std::string out;
  for (const Node& item : items) {
    if (kind == Kind::object) packed::append_string(out, item.name);
    out += packed_of(item);
  }
  return out;
}

std::string packed_of(const store::RecordValue& document) {
  std::string out;
  static_cast<const Document&>(document).root().pack(out);
  return out;
}

bool apply_run(store::RecordValue& document, std::string_view records,
               std::string* undo = nullptr) {
  const store::CollectionLimits limits;
  Breath breath;
  return are_records(records) &&
         document.apply(
             records,
             {.limits = limits, .breath = breath, .undo = undo, .undo_bytes_max = SIZE_MAX});
}

class Model {
 public:
  Model(uint64_t seed, Kind kind) : rng_(seed) { root = {.kind = kind, .items = nodes(900, 1)}; }

  // Changes the tree, and appends the record that does the same.
  void change(std::string& records) {
    std::vector<uint32_t> position;
    Node* node = &root;
    while (!node->items.empty() && rng_.below(2) == 0) {
      position.push_back(pick(node->items));
      node = &node->items[position.back()];
    }
    if (node->kind == Kind::integer || (node != &root && rng_.below(6) == 0)) {
      Node other = make(position.size());
      other.name = node->name;
      *node = std::move(other);
      return append_record(records, {.position = position, .bytes = packed_of(*node)});
    }
    Edit edit{.operation = splice_of(node->kind), .position = position};
    const size_t size = node->kind == Kind::string ? node->text.size() : node->items.size();
    edit.index = rng_.below(3) == 0 ? size : rng_.below(size + 1);
    edit.removed = std::min(size - edit.index, amount() * (size > 1500 ? 3 : 1));
    std::string bytes(amount(), 'x');
    if (node->kind == Kind::string) {
      node->text.replace(edit.index, edit.removed, bytes);
    } else {
      const std::vector<Node> added = nodes(bytes.size(), position.size() + 1);
      const auto at = node->items.begin() + static_cast<ptrdiff_t>(edit.index);
      node->items.insert(node->items.erase(at, at + static_cast<ptrdiff_t>(edit.removed)),
                         added.begin(), added.end());
      bytes = run_of(added, node->kind);
    }
    edit.bytes = bytes;
    append_record(records, edit);
  }

  Node root;

 private:
  size_t amount() { return rng_.below(rng_.below(10) == 0 ? 400 : 3); }

  // Prefers an item that has items itself.
  uint32_t pick(const std::vector<Node>& items) {
    size_t index = rng_.below(items.size());
    if (rng_.below(2) == 0) {
      while (index > 0 && items[index].items.size() < 10) --index;
    }
    return static_cast<uint32_t>(index);
  }

  std::vector<Node> nodes(size_t count, size_t depth) {
    std::vector<Node> made;
    for (size_t i = 0; i < count; ++i) made.push_back(make(depth));
    return made;
  }

  Node make(size_t depth) {
    Node node{.name = "name " + std::to_string(names_++)};
    const uint64_t draw = rng_.below(depth < 3 ? 600 : 500);
    if (draw < 400) {
      node.number = static_cast<int64_t>(rng_.next()) >> rng_.below(64);
    } else if (draw < 500) {
      node.kind = Kind::string;
      node.text.assign(rng_.below(draw == 400 ? 9000 : 40), 's');
    } else {
      node.kind = rng_.below(2) == 0 ? Kind::array : Kind::object;
      node.items = nodes(rng_.below(draw == 500 ? 500 : 4), depth + 1);
    }
    return node;
  }

  store::testing::TestRng rng_;
  size_t names_ = 0;
};

// Looks up every item by its index and by its name.
bool finds_all(Value value, const Node& node) {
  if (value.kind() != node.kind) return false;
  if (!value.has_items()) return true;
  if (value.size() != node.items.size() || value.at(node.items.size())) return false;
  for (size_t i = 0; i < node.items.size(); ++i) {
    const std::optional<Item> item = value.at(i);
    if (!item || !finds_all(item->value, node.items[i])) return false;
    if (node.kind == Kind::array) continue;
    const std::optional<Item> named = value.find(node.items[i].name);
    if (!named || named->index != i || item->name != node.items[i].name) return false;
  }
  return node.kind == Kind::array || !value.find("absent");
}

void check_pieces(const store::RecordValue& frozen) {
  const std::unique_ptr<store::RecordValue> copy = Document::create();
  const std::unique_ptr<store::RecordCursor> cursor = frozen.cursor();
  for (bool is_last = false; !is_last;) {
    std::string piece;
    store::PieceBuffer buffer(piece);
    is_last = cursor->read(frozen, 3000, buffer);
    if (!piece.empty() && !apply_run(*copy, piece)) FAIL("a piece is refused");
  }
  REQUIRE((packed_of(*copy) == packed_of(frozen)));
  REQUIRE(copy->hash_parts() == frozen.hash_parts());
  for (size_t part = 0; part < frozen.hash_parts(); ++part) {
    REQUIRE(copy->hash({7}, part) == frozen.hash({7}, part));
  }
}

void check_against_model(uint64_t seed) {
  Model model(seed, seed % 2 == 0 ? Kind::array : Kind::object);
  Breath breath;
  std::string expected = packed_of(model.root);
  Document document(expected, breath);
  for (int round = 0; round < 25; ++round) {
    const std::string before = expected;
    const auto frozen = round % 3 == 0 ? document.freeze() : nullptr;
    std::string records;
    for (int i = 0; i < 25; ++i) model.change(records);
    expected = packed_of(model.root);
    std::string undo;
    REQUIRE(apply_run(document, records, &undo));
    REQUIRE((packed_of(document) == expected));
    if (round % 4 == 0) {
      REQUIRE(apply_run(document, undo));
      REQUIRE((packed_of(document) == before));
      REQUIRE(apply_run(document, records));
    }
    if (round % 6 == 0) REQUIRE(finds_all(document.root(), model.root));
    if (frozen) REQUIRE((packed_of(*frozen) == before));
    if (frozen) check_pieces(*frozen);
  }
  std::string range;
  document.root().pack(range, expected.size() / 3, expected.size() / 2);
  CHECK((range == expected.substr(expected.size() / 3, expected.size() / 2)));
  CHECK(document.memory() > expected.size());
  CHECK(document.memory() < 2 * expected.size());
  size_t freed = 0;
  const size_t slots = document.size();
  while (const size_t count = document.free_some(7)) freed += count;
  CHECK(freed == slots);
}

TEST_CASE("json document: random edits, undo and frozen views agree with a model", "[json]") {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    INFO("seed " << seed);
    check_against_model(seed);
  }
}

TEST_CASE("json document: many more seeds agree with a model", "[json]") {
  for (uint64_t seed = 5; seed <= 200; ++seed) {
    INFO("seed " << seed);
    check_against_model(seed);
  }
}

TEST_CASE("json document: every edit counts as work, so that heartbeats go on", "[json]") {
  constexpr uint32_t kEdits = 1000;
  Breath breath;
  Document document(packed_of(Node{.kind = Kind::array, .items = std::vector<Node>(9000)}), breath);
  std::string overwrites;
  std::string removals;
  for (uint32_t i = 0; i < kEdits; ++i) {
    append_record(overwrites, {.position = {&i, 1}, .bytes = "\1"});
    append_record(removals, {.operation = Operation::splice_array, .index = i, .removed = 1});
  }
  for (const std::string& records : {overwrites, removals}) {
    const uint64_t before = breath.total();
    document.change(records, breath);
    CHECK(breath.total() - before >= kEdits);
  }
}

TEST_CASE("json document: an edit does not copy a long name", "[json]") {
  Node root{.kind = Kind::object,
            .items = {{.kind = Kind::array, .name = std::string(1'000'000, 'n')}}};
  Breath breath;
  Document document(packed_of(root), breath);
  const uint32_t first = 0;
  const auto splice = [&](size_t removed, std::string_view bytes) {
    std::string records;
    append_record(records, {.operation = Operation::splice_array,
                            .position = {&first, 1},
                            .removed = removed,
                            .bytes = bytes});
    document.change(records, breath);
  };
  splice(0, "\1");
  const uint64_t before = breath.total();
  splice(0, "\2");
  CHECK(breath.total() - before < 100);
  splice(2, "");
  CHECK((packed_of(document) == packed_of(root)));
}

TEST_CASE("json document: appending to a long string rarely copies it", "[json]") {
  std::string text(65'000, 'x');
  std::string value;
  packed::append_string(value, text);
  Breath breath;
  Document document(value, breath);
  const auto frozen = document.freeze();
  size_t copies = 0;
  for (size_t i = 0; i < 1000; ++i) {
    std::string records;
    append_record(records,
                  {.operation = Operation::splice_string, .index = text.size(), .bytes = "more"});
    const uint64_t before = breath.total();
    document.change(records, breath);
    if (breath.total() - before > text.size() / Breath::kBytesOfUnit) ++copies;
    text += "more";
  }
  CHECK((document.root().string() == text));
  CHECK(document.root().packed_size() == packed::kHeaderMax + text.size());
  CHECK(static_cast<const Document&>(*frozen).root().size() == 65'000);
  // With AddressSanitizer, a block has no spare bytes.
  if (store::size_class(1) > 1) CHECK(copies <= 3);
}

TEST_CASE("json document: a record that does not fit is refused", "[json]") {
  Breath breath;
  const std::string before = packed_of({.kind = Kind::array, .items = {Node()}});
  Document document(before, breath);
  const std::vector<uint32_t> beyond = {1};
  const std::vector<uint32_t> inside_number = {0, 0};
  const std::vector<uint32_t> deepest(kDepthMax, 0);
  for (const Edit& edit : {
           Edit{.position = beyond, .bytes = "\1"},
           Edit{.position = inside_number, .bytes = "\1"},
           Edit{.position = deepest, .bytes = before},
           Edit{.bytes = "\xE4\x05\1"},
           Edit{.operation = Operation::splice_array, .index = 1, .removed = 1},
           Edit{.operation = Operation::splice_object},
           Edit{.operation = Operation::splice_string},
           Edit{.operation = Operation{9}},
       }) {
    std::string record;
    append_record(record, edit);
    CHECK_FALSE(apply_run(document, record));
    CHECK(packed_of(document) == before);
  }
}

}  // namespace
}  // namespace quoris::types::json::document_test
