// Databases: turns the database numbers in a command's arguments into keyspaces of the store. In a
// cluster they are the keyspaces of the partition that the command runs in.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "command/cluster_databases.h"
#include "command/data_context.h"
#include "command/spec.h"

namespace quoris::command {

class Databases {
 public:
  explicit Databases(DataContext& context)
      : own_(context.writer().db()), standalone_count_(context.store().databases()) {
    if (context.settings().is_partition) cluster_ = context.settings().cluster_databases();
  }

  // Empty on a single node.
  [[nodiscard]] const std::optional<ClusterDatabases>& cluster() const { return cluster_; }

  [[nodiscard]] size_t count() const { return cluster_ ? cluster_->count() : standalone_count_; }

  // See ClusterDatabases::refusal().
  [[nodiscard]] std::string refusal(std::string_view command) const {
    return cluster_ ? cluster_->refusal(command) : std::string();
  }

  // REQUIRES: raw(number) < count().
  [[nodiscard]] DbIndex keyspace(DbIndex number) const {
    return cluster_ ? cluster_->layout.sibling(own_, number) : number;
  }

  // Returns the keyspace that an argument of `command` names.
  [[nodiscard]] Parsed<DbIndex> parse(std::string_view command, std::string_view text) const {
    const Parsed<DbIndex> number = db_argument(text, count());
    if (!number) return number.error();
    if (*number == DbIndex{0} || refusal(command).empty()) return keyspace(*number);
    return refusal(command);
  }

 private:
  DbIndex own_;
  size_t standalone_count_;
  std::optional<ClusterDatabases> cluster_;
};

}  // namespace quoris::command
