// Writes a large value piece by piece for an export. See rdb::TypeCodec.
#pragma once

#include <memory>
#include <string>

#include "rdb/type_codec.h"

namespace quoris::types::json {

[[nodiscard]] std::unique_ptr<rdb::ValueEncoder> begin_encoding(const store::Entry& entry,
                                                                rdb::Spool& spool, std::string& out,
                                                                rdb::Dialect dialect);

}  // namespace quoris::types::json
