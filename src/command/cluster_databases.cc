#include "command/cluster_databases.h"

#include "command/errors.h"

namespace quoris::command {

std::string ClusterDatabases::refusal(std::string_view command) const {
  if (is_available()) return {};
  return support == Support::none ? errors::not_in_cluster(command)
                                  : std::string(errors::kDatabasesUnconfirmed);
}

Parsed<DbIndex> ClusterDatabases::selected(std::string_view text) const {
  Parsed<DbIndex> db = db_argument(text, count());
  if (!db && support == Support::none && db.error() == errors::kDbOutOfRange) {
    return refusal("SELECT");
  }
  return db;
}

}  // namespace quoris::command
