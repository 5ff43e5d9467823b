// `quoris verify`: compares a backup, an RDB file or a server with another server.
#pragma once

#include <string>

#include "tools/common/arguments.h"
#include "tools/verify/comparison.h"

namespace quoris::tools {

struct VerifyOptions {
  std::string path;        // empty if the source is a server
  bool is_remote = false;  // `path` names a remote
  Endpoint source;
  Endpoint target;
  KeySelection selection;
  ComparisonOptions comparison;
};

struct VerifyEnvironment {
  Client::Edge source;
  Client::Edge target;
  FileBytes file;
  KeySource keys = nullptr;  // if set, it replaces the file
  std::string catalog = {};  // the encoded search indexes that belong to `keys`
  LineSink print;
};

[[nodiscard]] Syntax verify_syntax();
[[nodiscard]] Result<VerifyOptions> verify_options(const Arguments& arguments,
                                                   bool (*exists)(const std::string&));

// Prints the differences, and returns true if there is none.
[[nodiscard]] Result<bool> run_verify(const VerifyEnvironment& environment,
                                      const VerifyOptions& options);

}  // namespace quoris::tools
