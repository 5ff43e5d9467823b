// Pieces that the rows of scripts and of functions share.
#pragma once

#include <array>
#include <string_view>

#include "command/row_parts.h"

namespace quoris::command {

constexpr KeySpec script_keys(unsigned flags, std::string_view notes = {}) {
  KeySpec spec;
  spec.notes = notes;
  spec.flags = static_cast<uint16_t>(flags);
  spec.begin_index = 2;
  spec.find = KeySpec::Find::keynum;
  return spec;
}

inline constexpr auto kKeysOfAnyUse = std::array{
    script_keys(key_rw | key_access | key_update,
                "We cannot tell how the keys will be used so we assume the worst, RW and UPDATE")};
inline constexpr auto kKeysOfAnyRead = std::array{
    script_keys(key_ro | key_access,
                "We cannot tell how the keys will be used so we assume the worst, RO and ACCESS")};

constexpr std::array<Argument, 4> script_arguments(std::string_view script) {
  return {{{.name = script},
           {.name = "numkeys", .type = ArgumentType::integer},
           {.name = "key",
            .type = ArgumentType::key,
            .key_spec_index = 0,
            .flags = Argument::optional | Argument::multiple},
           {.name = "arg", .flags = Argument::optional | Argument::multiple}}};
}

inline constexpr auto kKillTips =
    std::array{kAllShards, std::string_view("response_policy:one_succeeded")};

inline constexpr auto kKillArguments = std::array{optional_word("force", "FORCE")};

inline constexpr auto kFlushModes = std::array{word("async", "ASYNC"), word("sync", "SYNC")};

}  // namespace quoris::command
