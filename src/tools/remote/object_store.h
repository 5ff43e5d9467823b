// ObjectStore: the place outside the site to which backups go.
//
// All calls block. A file whose upload has failed or is running may be absent, partial or whole,
// and may still appear later. Implemented by src/program/rclone.
#pragma once

#include <compare>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::tools::remote {

struct ListedFile {
  std::string name = {};     // from the remote's root; that of a folder ends in '/'
  bool is_archived = false;  // its storage class allows no download

  auto operator<=>(const ListedFile&) const = default;
};

using Listing = std::vector<ListedFile>;

struct StoreSetup {
  bool is_encrypted = false;
  std::string relative_folder = {};  // set if the files end up below the working directory
  std::string crypt_root = {};       // the root of the layer that encrypts
  std::string crypt_store = {};      // the place in which that layer keeps its files
};

class ObjectStore {
 public:
  // The bytes are valid during the call. Their errors are not_found, corrupt, and unsupported for
  // an archived file.
  using Visitor = std::function<Status(const std::string& name, Result<std::string_view> bytes)>;

  virtual ~ObjectStore() = default;

  [[nodiscard]] virtual const std::string& name() const = 0;

  // Errors: invalid_argument if the store is not configured, io.
  [[nodiscard]] virtual Result<StoreSetup> inspect() = 0;

  // Returns true if the store has encrypted files, and the key opens none of them.
  [[nodiscard]] virtual bool has_only_other_keys(const StoreSetup& setup) = 0;

  // Returns all that is below the folder, sorted. `folder` is empty or ends in '/'.
  [[nodiscard]] virtual Result<Listing> list(const std::string& folder) = 0;

  // Errors: no_space if the store says that it is full, io.
  [[nodiscard]] virtual Status put(const std::string& name, std::string_view bytes) = 0;

  // Visits the files in this order, up to the first error of `visit`.
  [[nodiscard]] virtual Status get(std::span<const std::string> names, const Visitor& visit) = 0;

  [[nodiscard]] virtual Status remove(std::span<const std::string> names) = 0;

  // Removes the folder with all that is in it.
  [[nodiscard]] virtual Status purge(const std::string& folder) = 0;

 protected:
  ObjectStore() = default;
  ObjectStore(const ObjectStore&) = delete;
  ObjectStore& operator=(const ObjectStore&) = delete;
};

}  // namespace quoris::tools::remote
