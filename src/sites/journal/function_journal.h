// FunctionJournal: makes the journal's owner append the function libraries when they change.
//
// Libraries are not in the store, so no write renders them. One FUNCTION RESTORE replaces all of
// them, so repeating it after a failover or a full copy does no harm.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

namespace quoris::script {
struct Library;
}

namespace quoris::server {

class Functions;
class LocalJournal;

class FunctionJournal {
 public:
  FunctionJournal(LocalJournal& journal, Functions& functions)
      : journal_(journal), functions_(functions) {}

  // Called in each turn, after its commands.
  void update();

 private:
  LocalJournal& journal_;
  Functions& functions_;
  std::vector<std::weak_ptr<const script::Library>> hashed_;
  uint64_t hash_ = 0;  // 0 for no libraries
};

}  // namespace quoris::server
