#include "server/exec/scripts/functions.h"

#include <algorithm>
#include <utility>

#include "base/byte_arena.h"
#include "base/units.h"
#include "command/errors.h"
#include "persistence/identity.h"
#include "persistence/paths.h"
#include "rdb/payload.h"
#include "rdb/value_reader.h"
#include "rdb/value_writer.h"
#include "server/runtime/runtime.h"
#include "server/settings/versions.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

// In Redis's format: a library's text follows.
constexpr char kLibraryMark = '\xF5';

// A library only registers its functions when it loads.
constexpr uint64_t kLoadMsMax = 500;

// What a library can do while it loads.
class LoadingHost final : public script::Host {
 public:
  explicit LoadingHost(Runtime& runtime)
      : runtime_(runtime), began_ns_(runtime.env().clock.monotonic_ns()) {}

  [[nodiscard]] std::string call(Arguments /*arguments*/, resp::ReplyWriter& /*reply*/) override {
    return std::string(errors::kNotInScript);
  }

  [[nodiscard]] std::optional<bool> may_call(Arguments /*arguments*/) override {
    return std::nullopt;
  }

  void log(LogLevel level, std::string_view text) override {
    runtime_.log().write(level, "{}", text);
  }

  [[nodiscard]] int interrupt() override {
    runtime_.breather().breathe();
    const bool is_over = runtime_.env().clock.monotonic_ns() - began_ns_ > kLoadMsMax * kNsPerMs;
    return is_over ? 0 : kStepsMax;
  }

 private:
  Runtime& runtime_;
  uint64_t began_ns_;
};

}  // namespace

script::Libraries& Functions::libraries() {
  if (libraries_) return *libraries_;
  libraries_ = std::make_unique<script::Libraries>(kRedisVersion);
  if (runtime_.cluster() != nullptr) libraries_->random_state() = runtime_.env().rng.next();
  return *libraries_;
}

Result<std::shared_ptr<const script::Library>, std::string> Functions::add(script::LibrarySet& set,
                                                                           std::string_view code,
                                                                           bool replaces,
                                                                           MemoryGuard* guard) {
  // replace() dumps both the old and the new libraries, into growing strings.
  constexpr uint64_t kCopiesOfTexts = 4;
  uint64_t texts = 0;
  for (const auto& [name, library] : set) texts += library->code.size();
  texts = std::max<uint64_t>(texts, libraries().text_memory()) + code.size();
  if (!make_room(guard, {.allocated = kCopiesOfTexts * texts}))
    return std::string(kNoMemoryForCommand);
  LoadingHost host(runtime_);
  return libraries().add(set, code, replaces, host, runtime_.values().script_memory_limit, guard);
}

// --- on disk -------------------------------------------------------------------------------------

std::string Functions::path() const {
  const persistence::DataDirectory* const directory = storage_.durability().directory();
  return directory == nullptr ? std::string()
                              : persistence::join(directory->path(), persistence::kFunctionsName);
}

void Functions::watch_file() {
  storage_.durability().files().keep(
      persistence::kFunctionsName,
      [this] { return runtime_.edge().replace_file(path(), dump(libraries().all())); },
      [](std::string_view payload) { return payload == dump({}) || rdb::value_of(payload); });
}

void Functions::start() {
  if (path().empty()) return;
  const Result<std::string> file = runtime_.edge().read_file(path());
  if (runtime_.cluster() != nullptr) {
    if (!file) return;
    return runtime_.log().write(
        LogLevel::warning,
        "the Redis functions that this node had as a standalone server are not loaded into the "
        "cluster; to load them, pass the content of {} to FUNCTION RESTORE",
        path());
  }
  if (!file) {
    if (file.error().code == Errc::not_found) return;
    return runtime_.log().write(
        LogLevel::warning,
        "cannot load the saved functions: {}. Load them again with FUNCTION LOAD",
        file.error().message);
  }
  script::LibrarySet set;
  const std::string error = read(*file, set);
  if (error.empty()) {
    watch_file();
    return libraries().adopt(std::move(set));
  }
  // The next FUNCTION LOAD writes the file anew.
  const std::string kept = path() + ".damaged";
  const Status is_kept = runtime_.edge().replace_file(kept, *file);
  runtime_.log().write(
      LogLevel::warning,
      "cannot load the saved functions: {} is damaged ({}){}. Load them again with FUNCTION LOAD",
      path(), error, is_kept ? "; a copy is kept as " + kept : "");
}

Status Functions::replace(script::LibrarySet next) {
  const std::string payload = dump(next);
  const auto has_no_file = [this] {
    const Result<std::string> file = runtime_.edge().read_file(path());
    return !file && file.error().code == Errc::not_found;
  };
  // A source sends FUNCTION FLUSH after each promotion. A flush must still replace a damaged file.
  const bool is_stored = payload == dump(libraries().all()) && (!next.empty() || has_no_file());
  if (!path().empty() && !is_stored) {
    if (Status kept = runtime_.edge().replace_file(path(), payload); !kept) return kept;
    watch_file();
  }
  libraries().adopt(std::move(next));
  ++runtime_.stats().keyspace.changes;
  return ok();
}

// --- payloads ------------------------------------------------------------------------------------

std::string Functions::dump(const script::LibrarySet& set) {
  std::string payload;
  for (const auto& [name, library] : set) {
    payload += kLibraryMark;
    rdb::append_string(payload, library->code);
  }
  rdb::append_footer(payload);
  return payload;
}

std::string Functions::read_texts(std::string_view payload,
                                  const std::function<std::string(std::string_view code)>& take) {
  if (payload == dump({})) return {};
  const std::optional<std::string_view> content = rdb::value_of(payload);
  if (!content) return std::string(errors::kBadPayload);
  rdb::ByteReader reader(*content);
  while (!reader.at_end()) {
    if (static_cast<char>(reader.byte()) != kLibraryMark) return std::string(errors::kNotAFunction);
    ByteArena bytes;
    const std::string_view code = rdb::read_string(reader, bytes);
    if (!reader.is_good()) return std::string(errors::kBadFunctionPayload);
    std::string error = take(code);
    if (!error.empty()) return error;
  }
  return {};
}

std::string Functions::read(std::string_view payload, script::LibrarySet& set, MemoryGuard* guard) {
  return read_texts(payload, [&](std::string_view code) {
    const auto added = add(set, code, false, guard);
    return added ? std::string() : added.error();
  });
}

}  // namespace quoris::server
