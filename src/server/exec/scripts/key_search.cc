#include "server/exec/scripts/key_search.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace quoris::server {

namespace {

constexpr size_t kExamplesMax = 32;

// A run makes this many guesses, and more for each call that earlier runs have resolved. Higher
// numbers save runs, but lock more needless keys.
constexpr size_t kGuessesMin = 1024;
constexpr size_t kGuessesPerKnownCall = 4;

// A script that follows links between keys would otherwise circle on a guessed link.
constexpr size_t kGuessRepeatsMax = 4;

constexpr size_t kPredictorWordsMax = 100'000;
constexpr size_t kPredictedNameBytesMax = 512;

// Returns the length of the common prefix and suffix.
size_t word_similarity(std::string_view a, std::string_view b) {
  const auto prefix = std::ranges::mismatch(a, b).in1 - a.begin();
  const auto suffix = std::mismatch(a.rbegin(), a.rend(), b.rbegin(), b.rend()).first - a.rbegin();
  return static_cast<size_t>(prefix + suffix);
}

// Numbers usually identify an item, and the rest of a name says what kind of item it is.
std::string without_digits(std::string_view word) {
  std::string rest(word.substr(0, kPredictedNameBytesMax));
  std::erase_if(rest, [](char c) { return c >= '0' && c <= '9'; });
  return rest;
}

std::vector<std::string> shape_of_call(ReplyGuesser::Call call) {
  std::vector<std::string> shape;
  shape.reserve(call.size());
  for (const std::string_view word : call) shape.push_back(without_digits(word));
  return shape;
}

}  // namespace

void ReplyGuesser::record(Call call, std::string reply) {
  if (guesses_ == 0) ++known_calls_;
  std::vector<std::string> shape = shape_of_call(call);
  std::erase_if(examples_, [&](const Example& one) { return one.call == shape; });
  if (examples_.size() == kExamplesMax) examples_.pop_back();
  examples_.push_front({.call = std::move(shape), .reply = std::move(reply)});
}

std::string_view ReplyGuesser::guess(Call call) {
  if (guesses_ >= kGuessesMin + kGuessesPerKnownCall * known_calls_) return {};
  const std::vector<std::string> shape = shape_of_call(call);
  const Example* best = nullptr;
  size_t best_score = 0;
  for (const Example& example : examples_) {
    if (example.call.size() != shape.size() || example.call[0] != shape[0]) continue;
    size_t score = 0;
    for (size_t i = 0; i < shape.size(); ++i) score += word_similarity(shape[i], example.call[i]);
    if (score <= best_score) continue;
    best = &example;
    best_score = score;
  }
  if (best == nullptr) return {};
  std::string text;
  for (const std::string_view word : call) text += word.substr(0, kPredictedNameBytesMax);
  ++guesses_;
  return ++repeats_[text] > kGuessRepeatsMax ? std::string_view() : best->reply;
}

void NamePredictor::record(std::string_view word) {
  if (word.empty() || word.size() > kPredictedNameBytesMax) return;
  if (words_.size() < kPredictorWordsMax) words_.emplace_back(word);
}

void NamePredictor::record(const resp::Value& reply) {
  for (const resp::Value& item : reply.items) {
    record(item.text);
    record(item);
  }
}

std::vector<std::string> NamePredictor::predict(std::string_view key) const {
  std::vector<std::string> names;
  if (key.size() > kPredictedNameBytesMax) return names;
  const auto add = [&](size_t at, size_t length, const std::string& part) {
    names.emplace_back(key).replace(at, length, part);
  };
  const auto match = std::ranges::max_element(words_, {}, [key](const std::string& word) {
    return key.find(word) == key.npos ? 0 : word.size();
  });
  size_t matched = 0;
  if (match != words_.end() && key.find(*match) != key.npos) {
    matched = match->size();
    for (auto word = match + 1; word != words_.end() && names.size() < kGuessesMin; ++word) {
      add(key.rfind(*match), matched, *word);
    }
  }
  constexpr std::string_view kDecimalDigits = "0123456789";
  const size_t end = key.find_last_of(kDecimalDigits) + 1;
  const size_t begin = key.substr(0, end).find_last_not_of(kDecimalDigits) + 1;
  uint32_t number = 0;
  if (end - begin <= matched ||
      std::from_chars(key.data() + begin, key.data() + end, number).ec != std::errc()) {
    return names;
  }
  for (uint64_t i = 1; i <= kGuessesMin; ++i) {
    std::string digits = std::to_string(number + i);
    if (digits.size() < end - begin) digits.insert(0, end - begin - digits.size(), '0');
    add(begin, end - begin, digits);
  }
  return names;
}

}  // namespace quoris::server
