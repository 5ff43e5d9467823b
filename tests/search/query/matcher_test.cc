// Compares random queries with a scan of the documents.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <cmath>
#include <random>
#include <tuple>

#include "base/key_slot.h"
#include "search/query/window.h"
#include "tests/search/query/query_fixture.h"

namespace quoris::search::testing {
namespace {

class MatcherModel : public QueryFixture {
 public:
  using Words = std::vector<std::string>;

  struct Doc {
    Words title{};
    Words body{};
    std::string tag{};
    int number = 0;  // also its vector
    int written = 0;
    int64_t expires_ms = kNeverDue;
  };

  using Score = std::optional<double>;

  struct Clause {
    std::string text{};
    std::function<Score(const Doc&)> score{};
  };

  explicit MatcherModel(uint32_t seed)
      : QueryFixture(
            "STOPWORDS 0 SCHEMA t TEXT NOSTEM WEIGHT 2 b TEXT NOSTEM g TAG n NUMERIC "
            "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"),
        random_(seed) {
    options.verbatim = true;
    options.params["q"] = point(0);
    scope.now_ms = bench.now_ms;
    for (int i = 0; i < 60; ++i) write();
  }

  int below(int end) { return static_cast<int>(random_() % static_cast<uint32_t>(end)); }

  void write() {
    const std::string key = fmt::format("k{}", below(40));
    run({"DEL", key});
    docs_.erase(key);
    if (below(8) == 0) return;
    Doc& doc = docs_[key] = {words(2), words(7), word(), below(20), ++writes_};
    run({"HSET", key, "t", fmt::format("{}", fmt::join(doc.title, " ")), "b",
         fmt::format("{}", fmt::join(doc.body, " ")), "g", doc.tag, "n", std::to_string(doc.number),
         "v", point(doc.number)});
    if (below(6) > 0) return;
    doc.expires_ms = scope.now_ms + 1 + below(9);
    run({"PEXPIREAT", key, std::to_string(doc.expires_ms)});
  }

  // Uses up ids, so that the documents lie in several windows.
  void spread() {
    for (int gap = 0; gap < 4; ++gap) {
      run({"HSET", "gap", "other", "1"});
      for (size_t i = 0; i < matching::kWindowSize * 2 / 3; ++i) {
        index.remove("gap", work);
        index.put(*entry("gap"), work);
      }
      run({"DEL", "gap"});
      for (int i = 0; i < 9; ++i) write();
    }
  }

  void choose_scope() {
    scope.slots.clear();
    scope.excluded_keys.clear();
    if (below(3) == 0) scope.excluded_keys = {"k1", "k2", "k3", "none"};
    if (below(6) > 0) return;
    scope.slots.resize(static_cast<size_t>(below(256)) * 32, false);
    scope.slots.resize(key_slot::kSlots, true);
  }

  Clause clause(int depth) {
    if (depth == 0 || below(4) == 0) return leaf();
    const int kind = below(7);
    const Clause a = clause(depth - 1);
    const auto unary = [&](std::string text, auto change) {
      return Clause{std::move(text), [=](const Doc& doc) -> Score { return change(a.score(doc)); }};
    };
    if (kind == 0) return unary("-" + a.text, [](Score s) { return s ? Score() : 0; });
    if (kind == 1) return unary("~" + a.text, [](Score s) { return s.value_or(0); });
    const Clause b = clause(depth - 1);
    const bool needs_both = kind < 4;
    const int weight = 1 + below(3);
    return {fmt::format("({}{}{})=>{{$weight:{}}}", a.text, needs_both ? " " : "|", b.text, weight),
            [=](const Doc& doc) {
              const Score x = a.score(doc);
              const Score y = b.score(doc);
              const bool matches = needs_both ? x && y : x || y;
              return matches ? weight * (x.value_or(0) + y.value_or(0)) : Score();
            }};
  }

  // Returns the matches, or the `nearest` of them.
  Scores scan(const Clause& query, size_t nearest = SIZE_MAX) {
    count_visible();
    std::map<std::pair<int, int>, std::pair<std::string, double>> matches;
    for (const auto& [key, doc] : docs_) {
      const auto& only = options.in_keys;
      if (!sees(key, doc) || (only && std::ranges::count(*only, key) == 0)) continue;
      if (const Score score = query.score(doc)) matches[{doc.number, doc.written}] = {key, *score};
    }
    Scores scores;
    for (const auto& each : matches) {
      if (scores.size() < nearest) scores.insert(each.second);
    }
    return scores;
  }

 private:
  // Short words are common. Long ones enter and leave the dictionary all the time.
  std::string word() {
    std::string text;
    for (int size = below(3) > 0 ? 2 : 3 + below(3); size > 0; --size) text += "xyz"[below(3)];
    return text;
  }

  Words words(int most) {
    Words all(static_cast<size_t>(below(most + 1)));
    for (std::string& each : all) each = word();
    return all;
  }

  static bool is_within(std::string_view a, std::string_view b, int edits) {
    if (edits < 0 || a.empty() || b.empty()) return std::ssize(a) + std::ssize(b) <= edits;
    return is_within(a.substr(1), b.substr(1), a[0] == b[0] ? edits : edits - 1) ||
           is_within(a.substr(1), b, edits - 1) || is_within(a, b.substr(1), edits - 1);
  }

  Clause leaf() {
    const std::string w = word();
    const int n = below(20);
    const auto between = [](int min, int max) {
      return [=](const Doc& doc) { return doc.number >= min && doc.number <= max ? 0 : Score(); };
    };
    const std::string glob = Words{w, w, w + "*", "*" + w, "*" + w + "*"}[random_() % 5];
    switch (below(9)) {
      case 0:
        return {fmt::format("@n:[({} {}]", n, n + 6), between(n + 1, n + 6)};
      case 1:
        return {fmt::format("@v:[VECTOR_RANGE {} $q]", n * n), between(0, n)};
      case 2:
        return {"@g:{" + glob + "}", [=, this](const Doc& doc) {
                  return glob_match(glob, doc.tag) ? bm25(doc, "#" + doc.tag, 1) : Score();
                }};
      case 3:
        return terms("%" + w + "%", [=](const auto& term) { return is_within(w, term, 1); });
      case 4:
        return terms("w'?*" + glob + "'",
                     [=](const auto& t) { return glob_match("?*" + glob, t); });
      case 5:
        return proximity();
      default:
        return terms(glob, [=](const auto& term) { return glob_match(glob, term); });
    }
  }

  Clause terms(const std::string& text, const std::function<bool(const std::string&)>& fits) {
    const bool is_body_only = below(3) == 0;
    return {is_body_only ? "@b:" + text : text, [=, this](const Doc& doc) {
              Score sum;
              for (const auto& [term, frequency] : frequencies(doc)) {
                if (!fits(term) || (is_body_only && std::ranges::count(doc.body, term) == 0))
                  continue;
                sum = sum.value_or(0) + bm25(doc, term, frequency);
              }
              return sum;
            }};
  }

  // Three children that begin with different letters, so that no word matches two of them.
  Clause proximity() {
    const int slop = below(3);
    const bool in_order = below(2) == 0;
    const auto is_close = [=](const Words& body) {
      for (size_t begin = 0; begin < body.size(); ++begin) {
        std::string initials;
        for (size_t i = begin; i < body.size(); ++i) initials += body[i][0];
        initials.resize(static_cast<size_t>(slop) + 3);
        if (!in_order) std::ranges::sort(initials);
        if (glob_match("*x*y*z*", initials)) return true;
      }
      return false;
    };
    return {fmt::format("(w'x*' (yx*|yy*|yz*) w'z*')=>{{$slop:{};$inorder:{};$weight:0}}", slop,
                        in_order),
            [=](const Doc& doc) { return is_close(doc.body) ? 0 : Score(); }};
  }

  static std::map<std::string, double> frequencies(const Doc& doc) {
    std::map<std::string, double> all;
    for (const std::string& each : doc.title) all[each] += 2;
    for (const std::string& each : doc.body) all[each] += 1;
    return all;
  }

  static double length(const Doc& doc) {
    return static_cast<double>(2 * doc.title.size() + doc.body.size());
  }

  [[nodiscard]] bool sees(const std::string& key, const Doc& doc) const {
    return doc.expires_ms > scope.now_ms && !scope.excluded_keys.contains(key) &&
           (scope.slots.empty() || scope.slots[raw(key_slot::slot_of(key))]);
  }

  void count_visible() {
    counts_.clear();
    visible_ = length_ = 0;
    for (const auto& [key, doc] : docs_) {
      if (!sees(key, doc)) continue;
      ++visible_;
      length_ += length(doc);
      ++counts_["#" + doc.tag];
      for (const auto& each : frequencies(doc)) ++counts_[each.first];
    }
  }

  [[nodiscard]] double bm25(const Doc& doc, const std::string& term, double frequency) const {
    const double n = counts_.at(term);
    return std::log(1 + (visible_ - n + 0.5) / (n + 0.5)) * frequency * 2.2 /
           (frequency + 1.2 * (0.25 + 0.75 * length(doc) * visible_ / length_));
  }

  std::mt19937 random_;
  std::map<std::string, Doc> docs_;
  int writes_ = 0;
  double visible_ = 0;
  double length_ = 0;
  std::map<std::string, double> counts_;
};

TEST_CASE("matcher: hits and scores equal those of a scan, however small the slices", "[search]") {
  MatcherModel model(1);
  model.spread();
  for (int i = 0; i < 200; ++i) {
    if (i == 100) model.scope.now_ms += 5;
    model.choose_scope();
    model.slice_steps = size_t{1} << model.below(12);
    model.scorer = i % 3 == 0 ? Scorer::none : Scorer::bm25;
    const auto query = model.clause(3);
    INFO(query.text);
    const bool is_knn = i % 5 == 0;
    const auto found = model.search(query.text + (is_knn ? "=>[KNN 4 @v $q]" : "")).value();
    const auto expected = model.scan(query, is_knn ? 4 : SIZE_MAX);
    REQUIRE(QueryFixture::names(found) == QueryFixture::names(expected));
    for (const auto& [key, score] : found) {
      REQUIRE(score == Approx(model.scorer == Scorer::none ? 0 : expected.at(key)));
    }
  }
}

TEST_CASE("matcher: under steady writes a query ends with the matches of its last slice",
          "[search]") {
  MatcherModel model(2);
  model.between_slices = [&] {
    for (int writes = 1 + model.below(2); writes > 0; --writes) model.write();
    ++model.scope.now_ms;
  };
  for (int i = 0; i < 120; ++i) {
    model.choose_scope();
    model.slice_steps = size_t{64} << model.below(4);
    model.scorer = i % 2 == 0 ? Scorer::none : Scorer::bm25;
    model.options.in_keys.reset();
    if (i % 7 == 0) model.options.in_keys = MatcherModel::Words{"k9", "k8", "k7", "k10", "k11"};
    const auto query = model.clause(2);
    INFO(query.text);
    const bool is_knn = i % 3 == 0;
    const std::string found = model.keys(query.text + (is_knn ? "=>[KNN 4 @v $q]" : ""));
    REQUIRE(found == QueryFixture::names(model.scan(query, is_knn ? 4 : SIZE_MAX)));
  }
}

TEST_CASE("matcher: parts that sum their statistics score exactly as the whole", "[search]") {
  MatcherModel model(3);
  model.scope.now_ms += 5;
  for (int i = 0; i < 30; ++i) {
    const std::string query = model.clause(3).text;
    INFO(query);
    model.scope.slots.clear();
    const auto whole = model.search(query).value();
    model.scope.slots.resize(key_slot::kSlots / 2, true);
    model.scope.slots.resize(key_slot::kSlots, false);
    Statistics sum = model.statistics(query);
    model.scope.slots.flip();
    sum.add(decode_statistics(encode_statistics(model.statistics(query))).value());
    auto parts = model.search(query, sum).value();
    model.scope.slots.flip();
    parts.merge(model.search(query, sum).value());
    REQUIRE(parts == whole);
  }
}

TEST_CASE("matcher: the work follows the rarest clause, and stays within the slice", "[search]") {
  QueryFixture f("SCHEMA g TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
  for (int i = 0; i < 9000; ++i) {
    const std::string n = std::to_string(i);
    f.run({"HSET", n, "g", i == 8500 ? "all,rare" : "all", "n", n});
    if (i % 500 == 0) f.run({"HSET", n, "v", QueryFixture::point(i)});
  }
  CHECK(f.keys("@g:{all} @n:[10 inf] @g:{rare}") == "8500");
  CHECK(f.steps < 1000);
  CHECK(f.search("@g:{al*} -@n:[10 19]")->size() == 8990);
  CHECK(f.longest_slice < f.slice_steps + 2 * matching::kWindowSize);

  // A broad filter is probed, unless its scores are needed.
  f.options.params["q"] = QueryFixture::point(9000);
  const std::string knn = "(@g:{all} -(@g:{rare}|@n==7500))=>[KNN 2 @v $q]";
  CHECK(f.keys(knn) == "7000 8000");
  f.scorer = Scorer::none;
  CHECK(f.keys(knn) == "7000 8000");
  CHECK(f.steps < 9000);
}

TEST_CASE("matcher: with sparse ids, a union visits only the members that can match", "[search]") {
  constexpr size_t kTags = 500;
  QueryFixture f("SCHEMA g TAG t TEXT");
  std::string listed = "@g:{none";
  for (size_t i = 0; i < kTags; ++i) {
    const std::string tag = "id" + std::to_string(i);
    f.run({"HSET", tag, "g", tag, "t", "red fast bike"});
    listed.append("|").append(tag);
  }
  listed += "}";
  const auto steps_of = [&](std::string_view query) {
    CHECK(f.search(query)->size() == kTags);
    return f.steps;
  };
  const size_t listed_steps = steps_of(listed);
  const size_t prefix_steps = steps_of("@g:{id*}");

  f("HSET counter n 1");
  const store::Entry* const counter = f.entry("counter");
  for (const char* key : {"id1", "id2"}) {
    for (size_t i = 0; i < matching::kWindowSize; ++i) {
      f.index.remove("counter", f.work);
      f.index.put(*counter, f.work);
    }
    f.run({"HSET", key, "t", "blue old red bike"});
  }
  CHECK(steps_of(listed) < listed_steps + kTags);
  CHECK(steps_of("@g:{id*}") < prefix_steps + kTags);
  // A skipped member lends no positions, though it matched at this offset of an earlier window.
  CHECK(f.search("(((red fast)|blue) bike)=>{$slop:0}")->size() == kTags - 2);
}

}  // namespace
}  // namespace quoris::search::testing
