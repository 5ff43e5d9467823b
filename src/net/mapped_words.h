// MappedWords over mmap(). A file with more than kCount words is mapped in full.
//
// An access raises SIGBUS if the file was truncated, or if its file system is read-only or has no
// room to copy the page. A handler absorbs that signal, and passes on every other SIGBUS.
#pragma once

#include <sys/types.h>

#include "base/disk.h"

namespace quoris::net {

[[nodiscard]] Result<std::unique_ptr<MappedWords>> open_mapped_words(const std::string& path,
                                                                     mode_t mode);

}  // namespace quoris::net
