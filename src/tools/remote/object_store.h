// ObjectStore: the place outside the site to which backups go.
//
// All calls block. A file whose upload has failed or is running may be absent, partial or whole,
// and may still appear later. Implemented by src/program/rclone.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::tools::remote {

class ObjectStore {
 public:
  // The bytes are valid during the call. Their errors are not_found and corrupt.
  using Visitor = std::function<Status(const std::string& name, Result<std::string_view> bytes)>;

  virtual ~ObjectStore() = default;

  [[nodiscard]] virtual const std::string& name() const = 0;

  // Errors: invalid_argument if the store is not configured, io.
  [[nodiscard]] virtual Result<bool> is_encrypted() = 0;

  // Returns the sorted names of the files and folders in it, which are none if it is missing.
  [[nodiscard]] virtual Result<std::vector<std::string>> list(const std::string& folder) = 0;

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
