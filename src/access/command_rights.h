// CommandRights: which commands a selector allows: one bit for each, by the command's number.
//
// What began with all commands and had some taken away allows commands of later releases too; what
// began with none and was given some doesn't.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/rules.h"
#include "command/table.h"

namespace quoris::access {

struct Category {
  std::string_view name;  // "read"
  uint32_t bit = 0;       // of command::AclCategory
};

// All, in the order of ACL CAT.
[[nodiscard]] std::span<const Category> categories();

// Whatever the case. 0: there is none.
[[nodiscard]] uint32_t category_named(std::string_view name);

// Redis or Valkey has this command or category and Quoris does not ("psync", "module|load"), so
// a rule about it changes nothing.
[[nodiscard]] bool is_only_in_redis(std::string_view command);

class CommandRights {
 public:
  // None is allowed. `table` outlives this.
  explicit CommandRights(const command::CommandTable& table);

  // `rule`: "+get", "-@all", "allcommands", "+config|set", "+select|0". REQUIRES: is_rule(rule).
  [[nodiscard]] RuleOutcome apply(std::string_view rule, const RuleContext& context);

  [[nodiscard]] static bool is_rule(std::string_view rule);

  [[nodiscard]] bool allows(const command::Command& command,
                            std::span<const std::string_view> arguments) const {
    return allows_all_ || has(command.index) || command.has(command::no_auth) ||
           allows_first_argument(command, arguments);
  }

  // Nothing was taken away from all.
  [[nodiscard]] bool allows_all() const { return allows_all_; }

  // The rules as they were set, without those that later ones replace: "+@all -@dangerous +info".
  [[nodiscard]] std::string describe() const;

 private:
  [[nodiscard]] bool has(uint32_t index) const {
    return (words_[index / kWordBits] >> (index % kWordBits) & 1) != 0;
  }

  [[nodiscard]] bool allows_first_argument(const command::Command& command,
                                           std::span<const std::string_view> arguments) const;
  void set_all(bool allowed);
  void set_bit(uint32_t index, bool allowed);
  // With its subcommands.
  void set(const command::Command& command, bool allowed);
  void set_category(uint32_t category, bool allowed);
  [[nodiscard]] RuleOutcome add_with_bar(std::string_view name);
  // Calls `use` with each command, and with each subcommand behind its container.
  template <class Use>
  void for_each(const Use& use) const;
  void record(std::string_view rule);

  static constexpr uint32_t kWordBits = 64;

  const command::CommandTable* table_;
  std::vector<uint64_t> words_;
  bool allows_all_ = false;
  bool began_with_all_ = false;
  std::vector<std::string> rules_;  // since the last rule about all commands
  // Of commands that are allowed with certain first arguments only, by their numbers.
  std::map<uint32_t, std::vector<std::string>> first_arguments_;
};

}  // namespace quoris::access
