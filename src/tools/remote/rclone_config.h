// Follows a remote through rclone's configuration to the place where its files end up. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "tools/remote/object_store.h"

namespace quoris::tools::remote {

// `config` is the output of `rclone config show`, and `environment` has the process's variables as
// NAME=VALUE. Errors: invalid_argument for a remote that is not configured.
[[nodiscard]] Result<StoreSetup> resolve_remote(std::string_view remote, std::string_view config,
                                                std::span<const std::string> environment);

// Returns true if `crypt` could have made this name with its default encoding.
[[nodiscard]] bool is_encrypted_name(std::string_view name);

}  // namespace quoris::tools::remote
