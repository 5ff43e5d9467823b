#include "server/exec/exports/cut_note.h"

namespace quoris::server {

CutNote cut_note(Runtime& /*runtime*/, Storage& /*storage*/, PartitionIndex /*partition*/) {
  return {};
}

}  // namespace quoris::server
