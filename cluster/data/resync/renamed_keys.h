// RenamedKeys: the keys that have got their current value from a rename during a resync.
//
// The receiver may lack a rename's source, so it skips the rename and later changes of that value.
// The sender tracks the same keys, and sends each value once, at the end of the resync. The
// receiver sees only some of the changes, so its keys are among the sender's.
// docs/internals/repair.md, "Resync".
#pragma once

#include <set>
#include <string>
#include <utility>

#include "store/mutation.h"

namespace quoris::data {

class RenamedKeys {
 public:
  using Keys = std::set<std::pair<DbIndex, std::string>>;

  // Returns true if the mutation is a rename, or changes a value that came from one.
  bool note(const store::Mutation& mutation) {
    if (store::is_rename(mutation.kind)) {
      keys_.emplace(mutation.db, mutation.key);
      return true;
    }
    if (keys_.empty()) return false;
    if (mutation.kind == store::MutationKind::flush) {
      std::erase_if(keys_, [&](const auto& key) { return key.first == mutation.db; });
      return false;
    }
    const auto found = keys_.find({mutation.db, std::string(mutation.key)});
    if (found == keys_.end()) return false;
    if (store::is_delta(mutation.kind)) return true;
    keys_.erase(found);
    return false;
  }

  // Notes the last mutation of a message with a renamed value. The key stays until its last part.
  void note_sent(const store::Mutation& mutation) {
    if (store::is_part_version(mutation.version)) {
      keys_.emplace(mutation.db, mutation.key);
    } else {
      erase({mutation.db, std::string(mutation.key)});
    }
  }

  void erase(const Keys::value_type& key) { keys_.erase(key); }

  [[nodiscard]] const Keys& keys() const { return keys_; }

 private:
  Keys keys_;
};

}  // namespace quoris::data
