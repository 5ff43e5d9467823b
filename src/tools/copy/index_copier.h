// IndexCopier: copies the definitions of search indexes. Those that only the target has stay.
#pragma once

#include <string>
#include <vector>

#include "base/left_out.h"
#include "tools/common/server_indexes.h"
#include "tools/copy/side.h"

namespace quoris::tools::copying {

class IndexCopier {
 public:
  IndexCopier(Side& source, Side& target, bool overwrites)
      : source_(source), target_(target), overwrites_(overwrites) {}

  // Returns true if the target had to be changed. May select database 0 there.
  [[nodiscard]] Result<bool> repair();

  // Describes the indexes that the last repair() could not copy.
  [[nodiscard]] std::vector<std::string> left_out() const { return left_out_.lines(); }

 private:
  // Removes what was copied, and has changed at the source since.
  [[nodiscard]] Status remove_outdated(const search::Catalog& current);

  Side& source_;
  Side& target_;
  bool overwrites_;
  IndexDefinitions copied_;
  LeftOut left_out_;
};

}  // namespace quoris::tools::copying
