#include "script/libraries.h"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_set>

#include "base/text.h"
#include "script/context.h"
#include "script/sandbox.h"
#include "script/shebang.h"
#include "script/values.h"

namespace quoris::script {

namespace {

struct LibraryHead {
  std::string name;
  size_t size = 0;  // of the first line, without its end
};

// "#!lua name=mylib"
Result<LibraryHead, std::string> parse_head(std::string_view code) {
  constexpr std::string_view kName = "name=";
  if (!code.starts_with("#!")) return std::string("ERR Missing library metadata");
  const size_t size = code.find('\n');
  const auto words = size > kShebangBytesMax ? std::nullopt : split_arguments(code.substr(0, size));
  if (!words || words->empty()) return std::string("ERR Invalid library metadata");
  std::optional<std::string> name;
  for (size_t i = 1; i < words->size(); ++i) {
    const std::string& word = (*words)[i];
    if (!equals_ignoring_case(std::string_view(word).substr(0, kName.size()), kName)) {
      return "ERR Invalid metadata value given: " + word;
    }
    if (name) {
      return std::string("ERR Invalid metadata value, name argument was given multiple times");
    }
    name = word.substr(kName.size());
  }
  if (!name) return std::string("ERR Library name was not given");
  if (!is_library_name(*name)) return std::string(kBadLibraryName);
  const std::string engine = words->front().substr(2);
  if (!equals_ignoring_case(engine, "LUA")) return fmt::format("ERR Engine '{}' not found", engine);
  return LibraryHead{.name = *name, .size = size};
}

// Names are compared without regard to case.
std::string collision(const LibrarySet& set, const Library& library) {
  std::unordered_set<std::string> taken;
  for (const auto& [other_name, other] : set) {
    for (const auto& [name, function] : other->functions) taken.insert(to_lower(name));
  }
  for (const auto& [name, function] : library.functions) {
    if (taken.contains(to_lower(name))) return fmt::format("ERR Function {} already exists", name);
  }
  return {};
}

// What a failed load has left on the stack.
std::string failure_text(lua_State* lua) {
  const bool is_table = lua_istable(lua, -1) != 0;
  if (is_table) lua_getfield(lua, -1, "err");
  const char* const message = lua_tostring(lua, -1);
  std::string text = message == nullptr ? "execution failure" : message;
  lua_settop(lua, 0);
  return is_table ? text : "ERR " + text;
}

}  // namespace

bool is_library_name(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
  });
}

std::optional<std::string> library_name(std::string_view code) {
  const auto head = parse_head(code);
  return head ? std::optional(head->name) : std::nullopt;
}

Library::~Library() {
  for (const auto& [function_name, function] : functions) {
    luaL_unref(lua, LUA_REGISTRYINDEX, function.place);
  }
}

Libraries::Libraries(std::string_view redis_version)
    : interpreter_(redis_version),
      loading_globals_(open_loading_api(interpreter_.lua(), redis_version)) {}

std::string Libraries::fill(Library& library, std::string_view text, Host& host, size_t memory_max,
                            MemoryGuard* guard) {
  constexpr const char* kName = "@user_function";
  lua_State* const lua = interpreter_.lua();
  const auto compiled = interpreter_.load(text, kName, "ERR Error compiling function: ", guard);
  if (!compiled) return compiled.error();
  interpreter_.begin(host, memory_max, guard);
  lua_pop(lua, 1);  // errors stay as they are
  show_globals(lua, loading_globals_);
  interpreter_.context().loading = &library;
  const bool is_done = interpreter_.finish_silently();
  interpreter_.context().loading = nullptr;
  show_globals(lua, interpreter_.globals());
  const bool is_refused = interpreter_.context().is_refused;
  if (!is_done && !is_refused) return "ERR Error registering functions: " + failure_text(lua);
  lua_settop(lua, 0);
  if (is_refused) return kNoMemoryForCommand;
  return library.functions.empty() ? "ERR No functions registered" : std::string();
}

Result<std::shared_ptr<const Library>, std::string> Libraries::add(LibrarySet& set,
                                                                   std::string_view code,
                                                                   bool replaces, Host& host,
                                                                   size_t memory_max,
                                                                   MemoryGuard* guard) {
  const auto head = parse_head(code);
  if (!head) return head.error();
  const auto old = set.find(head->name);
  if (old != set.end() && !replaces) {
    return fmt::format("ERR Library '{}' already exists", head->name);
  }
  auto library = std::make_shared<Library>(interpreter_.lua());
  library->name = head->name;
  std::string error = fill(*library, code.substr(head->size), host, memory_max, guard);
  if (!error.empty()) {
    library.reset();
    interpreter_.collect_garbage_if_due();
    return error;
  }
  library->code = std::string(code);
  LibrarySet others = set;
  others.erase(head->name);
  error = collision(others, *library);
  if (!error.empty()) return error;
  set = std::move(others);
  set.emplace(head->name, library);
  return std::shared_ptr<const Library>(library);
}

std::string Libraries::join(LibrarySet& set, const LibrarySet& more, bool replaces) {
  LibrarySet joined = set;
  for (const auto& [name, library] : more) {
    if (joined.erase(name) > 0 && !replaces) {
      return fmt::format("ERR Library {} already exists", name);
    }
  }
  for (const auto& [name, library] : more) {
    std::string error = collision(joined, *library);
    if (!error.empty()) return error;
  }
  joined.insert(more.begin(), more.end());
  set = std::move(joined);
  return {};
}

void Libraries::adopt(LibrarySet set) {
  by_name_.clear();
  const bool drops_library = std::ranges::any_of(all_, [&set](const auto& old) {
    const auto kept = set.find(old.first);
    return kept == set.end() || kept->second != old.second;
  });
  all_ = std::move(set);
  if (drops_library) interpreter_.collect_garbage();  // its variables may hold any amount
  for (const auto& [library_name, library] : all_) {
    for (const auto& [name, function] : library->functions) {
      by_name_.emplace(to_lower(name), &function);
    }
  }
}

const Function* Libraries::find(std::string_view name) const {
  const auto found = by_name_.find(to_lower(name));
  return found == by_name_.end() ? nullptr : found->second;
}

void Libraries::run(const Function& function, const Engine::Call& call, Host& host,
                    resp::ReplyWriter& reply) {
  lua_State* const lua = interpreter_.lua();
  interpreter_.begin(host, call.memory_max, call.guard);
  lua_rawgeti(lua, LUA_REGISTRYINDEX, function.place);
  push_strings(lua, call.keys);
  push_strings(lua, call.arguments);
  interpreter_.finish(2, function.name, reply);
}

size_t Libraries::text_memory() const {
  size_t bytes = 0;
  for (const auto& [name, library] : all_) {
    bytes += sizeof(Library) + library->code.size() + library->functions.size() * sizeof(Function);
  }
  return bytes;
}

}  // namespace quoris::script
