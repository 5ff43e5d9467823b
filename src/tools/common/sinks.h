// Callbacks through which the subcommands pass on bytes and messages.
#pragma once

#include <functional>
#include <string_view>

#include "base/result.h"

namespace quoris::tools {

using LineSink = std::function<void(std::string_view)>;
using ByteSink = std::function<Status(std::string_view)>;
using Producer = std::function<Status(const ByteSink&)>;

}  // namespace quoris::tools
