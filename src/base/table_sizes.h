// TableSizes: the registry to which a node's tables report their sizes.
//
// Tables report only when asked, so requests pay nothing. Each declares its *idle size*: the most
// that it may hold once all clients have gone, all keys are deleted and its timeouts have passed.
// INFO tables shows the registry, and the simulator checks the idle sizes after each run.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

namespace quoris {

class TableSizes {
 public:
  struct Table {
    uint64_t size = 0;  // entries, or bytes if the name ends in "_bytes"
    uint64_t idle = 0;
  };

  // `name` is a string literal. Tables of the same name, such as one per partition, are summed.
  void add(std::string_view name, uint64_t size, uint64_t idle = 0) {
    Table& table = tables_[name];
    table.size += size;
    table.idle += idle;
  }

  [[nodiscard]] const std::map<std::string_view, Table>& all() const { return tables_; }

 private:
  std::map<std::string_view, Table> tables_;
};

}  // namespace quoris
