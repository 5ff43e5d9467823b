// Rclone: an ObjectStore behind the program rclone, which has the stores, their credentials and the
// encryption. It finds its configuration itself, so no secret is among its arguments.
#pragma once

#include <atomic>
#include <string>
#include <utility>

#include "net/subprocess.h"
#include "tools/remote/object_store.h"

namespace quoris::program {

class Rclone final : public tools::remote::ObjectStore {
 public:
  // REQUIRES: tools::check_remote_name() accepts `remote`.
  explicit Rclone(std::string remote) : remote_(std::move(remote)) {}

  // Makes the running call and all later ones fail. Any thread may call this.
  void cancel() { is_cancelled_ = true; }

  [[nodiscard]] const std::string& name() const override { return remote_; }

  [[nodiscard]] Result<tools::remote::StoreSetup> inspect() override;
  [[nodiscard]] bool has_only_other_keys(const tools::remote::StoreSetup& setup) override;
  [[nodiscard]] Result<tools::remote::Listing> list(const std::string& folder) override;
  [[nodiscard]] Status put(const std::string& name, std::string_view bytes) override;
  [[nodiscard]] Status get(std::span<const std::string> names, const Visitor& visit) override;
  [[nodiscard]] Status remove(std::span<const std::string> names) override;
  [[nodiscard]] Status purge(const std::string& folder) override;

 private:
  // Returns the output. Errors: not_found for a missing file or folder; corrupt if a file can't be
  // decrypted; unsupported if it is archived; no_space; invalid_argument without rclone or its
  // configuration; io.
  [[nodiscard]] Result<std::string> run(std::vector<std::string> words,
                                        std::string_view input = {});
  [[nodiscard]] Status get_one(const std::string& name, const Visitor& visit);
  [[nodiscard]] std::string path_of(const std::string& name) const;

  std::string remote_;
  std::atomic<bool> is_cancelled_ = false;
};

}  // namespace quoris::program
