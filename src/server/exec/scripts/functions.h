// Functions: the libraries of FUNCTION LOAD, kept beyond the life of the process.
//
// On a node alone they stand in a file of their own in the data directory, in the format of
// FUNCTION DUMP, which is written whole and durable before the reply. In a cluster the map has them
// (config/map_functions.h), so each node has the same.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "resp/reply_writer.h"
#include "script/libraries.h"

namespace quoris::server {

class Runtime;
class Storage;

class Functions {
 public:
  Functions(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Loads what the directory has. REQUIRES: the node's edge can read files.
  void start();

  // The interpreter for functions is made when it is first asked for.
  [[nodiscard]] script::Libraries& libraries();

  // Null as long as there was none.
  [[nodiscard]] script::Libraries* libraries_if_any() const { return libraries_.get(); }

  // Puts a library into the set, or returns the error to reply with.
  [[nodiscard]] Result<std::shared_ptr<const script::Library>, std::string> add(
      script::LibrarySet& set, std::string_view code, bool replaces, MemoryGuard* guard = nullptr);

  // Keeps the set on disk and puts it in the place of the present one. REQUIRES: no cluster.
  [[nodiscard]] Status replace(script::LibrarySet next);

  // --- FUNCTION DUMP and RESTORE ----------------------------------------------------------------
  [[nodiscard]] static std::string dump(const script::LibrarySet& set);
  // Hands over the text of each library in a payload, until `take` returns an error. Returns that,
  // or the one to reply with where the payload makes no sense.
  [[nodiscard]] static std::string read_texts(
      std::string_view payload, const std::function<std::string(std::string_view code)>& take);
  // Puts all libraries of a payload into the set. Returns the error to reply with, or nothing.
  [[nodiscard]] std::string read(std::string_view payload, script::LibrarySet& set,
                                 MemoryGuard* guard = nullptr);

 private:
  [[nodiscard]] std::string path() const;
  void watch_file();

  Runtime& runtime_;
  Storage& storage_;
  std::unique_ptr<script::Libraries> libraries_;
};

}  // namespace quoris::server
