// Gathering: the answers of several partitions to what was one command, until all are there.
//
// Pure but for the call at its end.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/member/contract/request.h"

namespace quoris::server {

class Gathering : public std::enable_shared_from_this<Gathering> {
 public:
  struct Part {
    member::Outcome outcome = member::Outcome::done;
    std::string reply;

    [[nodiscard]] bool is_error() const { return reply.starts_with('-'); }
  };

  using Ready = std::function<void(std::vector<Part>& parts)>;

  // REQUIRES: parts > 0.
  [[nodiscard]] static std::shared_ptr<Gathering> of(size_t parts, Ready ready) {
    return std::shared_ptr<Gathering>(new Gathering(parts, std::move(ready)));
  }

  // For Router::ask(). Each part is answered once.
  [[nodiscard]] std::function<void(member::Outcome, std::string&&)> part(size_t index) {
    return [self = shared_from_this(), index](member::Outcome outcome, std::string&& reply) {
      self->parts_[index] = {.outcome = outcome, .reply = std::move(reply)};
      if (--self->left_ == 0) self->ready_(self->parts_);
    };
  }

 private:
  Gathering(size_t parts, Ready ready) : parts_(parts), left_(parts), ready_(std::move(ready)) {}

  std::vector<Part> parts_;
  size_t left_;
  Ready ready_;
};

}  // namespace quoris::server
