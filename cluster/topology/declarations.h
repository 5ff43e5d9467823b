// Declarations: the settings that each member was started with, as the map stores them.
//
// Beside the values in force, the map keeps the declarations that were adopted last. Only a
// different declaration changes a value, so a restart with an adopted one undoes no command.
// src/config/declared decides what is adopted. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/map_change.h"

namespace quoris::topology {

// Values are in the form of CONFIG GET, except that secrets are hashed.
using Declaration = std::vector<Setting>;

// A stored declaration names its owner, because the next holder of a node number may find it.
struct OwnedDeclaration {
  std::string identity{};
  Declaration values{};

  static constexpr FieldList<&OwnedDeclaration::identity, &OwnedDeclaration::values> kFields{};
};

// Returns null if the setting is omitted.
[[nodiscard]] const std::string* declared_value(const Declaration& declaration,
                                                std::string_view name);

// Returns nothing if the member has announced none.
[[nodiscard]] std::optional<Declaration> declaration_of(const ClusterMap& map,
                                                        const Member& member);

// Returns nothing if the map already has this declaration.
[[nodiscard]] std::optional<SetSetting> announce_declaration(const ClusterMap& map,
                                                             const Member& member,
                                                             const Declaration& declaration);

// True if this member is about to announce its first declaration, which may forbid a split.
[[nodiscard]] bool awaits_declaration(const ClusterMap& map, const Member& member);

struct Adopted {
  // A name occurs more than once if the members disagreed at an upgrade or a command.
  Declaration values{};
  // Hashes of earlier values of `requirepass`, oldest first.
  std::vector<std::string> retired_passwords{};
  // The migration recorded a `requirepass` that the default user did not have.
  bool has_unapplied_password = false;

  [[nodiscard]] bool has(const Setting& declared) const;

  bool operator==(const Adopted&) const = default;
  static constexpr FieldList<&Adopted::values, &Adopted::retired_passwords,
                             &Adopted::has_unapplied_password>
      kFields{};
};

// Returns nothing until the migration (src/config/declared/migration.h) has written the record.
[[nodiscard]] std::optional<Adopted> adopted_in(const ClusterMap& map);
// Returns nothing if the record is too large for the map.
[[nodiscard]] std::optional<MapChange> record_adopted(const ClusterMap& map, const Adopted& next);

// Returns the member's adopted `rack` and `weight`: at first those that it joined with.
[[nodiscard]] Declaration adopted_placement(const ClusterMap& map, const Member& member);
[[nodiscard]] SetSetting record_placement(const Member& member, const Declaration& placement);

// Returns the changes that give a joining member the rack and weight of the member whose name it
// has taken, unless it declares new ones. They precede its first replica.
[[nodiscard]] std::vector<MapChange> inherit_placement(const ClusterMap& map, const Member& joiner);

// Describes a pending declaration that would prevent a split, or that the split would make
// impossible to adopt; empty if there is none.
// Applying a map change must not depend on it, because stored changes must replay with the same
// result.
[[nodiscard]] std::string declaration_against_split(const ClusterMap& map,
                                                    bool is_automatic = true);

}  // namespace quoris::topology
