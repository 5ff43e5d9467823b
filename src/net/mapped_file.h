// MappedFile: a file's bytes as memory, however long it is. For programs that read files of others
// once; a file that is cut while it is mapped ends the process.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quoris::net {

class MappedFile {
 public:
  [[nodiscard]] static Result<MappedFile> open(const std::string& path);

  // Maps what `produce` writes, by way of an unlinked file in $TMPDIR, by default /var/tmp.
  using Sink = std::function<Status(std::string_view)>;
  [[nodiscard]] static Result<MappedFile> spool(const std::function<Status(const Sink&)>& produce);

  [[nodiscard]] static Result<MappedFile> spool_standard_input();
  [[nodiscard]] static std::string spool_directory();

  // Removes the pages of these bytes from the resident set. REQUIRES: they are of a mapped file.
  static void page_out(std::string_view bytes);

  MappedFile(MappedFile&& other) noexcept;
  MappedFile& operator=(MappedFile&& other) noexcept;
  MappedFile(const MappedFile&) = delete;
  MappedFile& operator=(const MappedFile&) = delete;
  ~MappedFile();

  [[nodiscard]] std::string_view bytes() const { return bytes_; }

 private:
  explicit MappedFile(std::string_view bytes) : bytes_(bytes) {}

  [[nodiscard]] static Result<MappedFile> map(int descriptor, const std::string& path);

  std::string_view bytes_;
};

}  // namespace quoris::net
