// Confirms that the store has every piece of a writer's newest state.
#pragma once

#include <string>

#include "tools/remote/index.h"
#include "tools/remote/plan.h"

namespace quoris::tools::remote {

// Returns the name of a piece that is missing or archived, or an empty string. Takes what has to
// be uploaded again out of the index, if the directory still has it. A folder is listed if `files`
// lacks one of its pieces, so an empty or outdated listing does no harm.
[[nodiscard]] Result<std::string> audit(ObjectStore& store, const Listing& files, Index& index,
                                        LocalBases local);

}  // namespace quoris::tools::remote
