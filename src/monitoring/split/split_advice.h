// SplitAdvice: finds from sampled traffic what crosses slots, and which key groups would help.
//
// A group can never be spread, so a proposal errs towards too few groups. It has two kinds of rule:
//
//   bull:*:        The keys of a request agree in two segments or more, and then differ in names,
//                  such as `wait` and `events`. Keys that differ only in ids are unrelated.
//   queue:,queues  Scripts, MULTIs or blocking commands use a hot key beside others, and their
//                  prefixes lead to few names.
//
// Prefixes and rules consist of characters that need no quoting in INFO or in a string. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/key_layout.h"
#include "server/stats/key_set_sampler.h"

namespace quoris::server {

class SplitAdvice {
 public:
  // The analysis blocks the node, so larger samples are thinned out to about this size.
  static constexpr size_t kSetsMax = 1'024;
  // A prefix that fewer sampled requests have is neither named nor proposed.
  static constexpr size_t kEvidenceMin = 3;
  static constexpr size_t kPrefixesMax = 5;

  struct Prefix {
    std::string text;
    double share = 0;  // of the requests that cross slots
  };

  // Takes one sample of each node.
  explicit SplitAdvice(std::vector<TrafficSample> samples);

  [[nodiscard]] uint64_t requests() const { return requests_; }

  // Returns the share of all requests that cross slots, from 0 to 1.
  [[nodiscard]] double crossing_share(const KeyLayout& layout) const;

  // Returns the prefixes of those requests' keys, the commonest first.
  [[nodiscard]] std::vector<Prefix> crossing_prefixes(const KeyLayout& layout) const;

  // Returns the rules of `configured`, with any new ones that make fewer requests cross.
  [[nodiscard]] KeyLayout propose(const KeyLayout& configured) const;

 private:
  struct Request {
    KeySet set;
    double weight = 0;  // the requests that it stands for
  };

  // Returns the requests that cross slots, and that some layout might keep in one.
  [[nodiscard]] std::vector<const KeySet*> curable(const KeyLayout& layout) const;

  std::vector<Request> sampled_;
  uint64_t requests_ = 0;
};

}  // namespace quoris::server
