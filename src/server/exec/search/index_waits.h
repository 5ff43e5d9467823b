// IndexWaits: decides which requests wait for this node's indexes before they start.
//
// A write waits while its client is throttled. A waiting request holds nothing, and its caller asks
// again in each turn.
#pragma once

namespace quoris::server {

class Runtime;
class Storage;
struct Planned;

class IndexWaits {
 public:
  IndexWaits(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // For the next command of one of this node's sessions.
  [[nodiscard]] bool must_wait(const Planned& planned);

 private:
  Runtime& runtime_;
  Storage& storage_;
};

}  // namespace quoris::server
