// Builds a primary's answer to a LockStep: the metadata of the locked keys and, if the sequencer
// asks for them, their values and the names of other keys.
#pragma once

#include "cluster/data/replica/replica.h"

namespace quoris::data {

// REQUIRES: the step's database numbers are valid.
[[nodiscard]] Grant make_grant(Context& context, PartitionIndex partition, const Replica& replica,
                               const LockStep& step);

[[nodiscard]] std::string encode_grant(const Grant& grant);
[[nodiscard]] std::optional<Grant> decode_grant(std::string_view bytes);

}  // namespace quoris::data
