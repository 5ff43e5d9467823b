#include "script/engine.h"

#include <algorithm>
#include <array>

#include "base/text.h"
#include "script/lua.h"
#include "script/sha1.h"
#include "script/shebang.h"
#include "script/values.h"

namespace quoris::script {

namespace {

constexpr size_t kSha1Size = 40;
// Beside its text, a script has an attachment, and entries in a list and in three indexes.
constexpr size_t kScriptOverhead = 500;

}  // namespace

void Engine::flush() {
  by_sha1_.clear();
  by_body_.clear();
  loaded_.clear();
  run_.clear();
  text_memory_ = loaded_memory_ = run_memory_ = 0;
  interpreter_.restart();
}

void Engine::touch(Scripts::iterator script) {
  if (!script->is_loaded) run_.splice(run_.begin(), run_, script);
}

const Script* Engine::find(std::string_view sha1) {
  if (sha1.size() != kSha1Size) return nullptr;
  auto found = by_sha1_.find(sha1);
  if (found == by_sha1_.end()) {
    std::array<char, kSha1Size> name = {};
    std::ranges::transform(sha1, name.begin(), lower);
    found = by_sha1_.find({name.data(), name.size()});
  }
  if (found == by_sha1_.end()) return nullptr;
  touch(found->second);
  return &*found->second;
}

const Script* Engine::find_by_body(std::string_view body) {
  const auto found = by_body_.find(body);
  if (found == by_body_.end()) return nullptr;
  touch(found->second);
  return &*found->second;
}

Result<const Script*, std::string> Engine::load(std::string_view body, bool stays,
                                                const LoadLimits& limits) {
  lua_State* const lua = interpreter_.lua();
  const auto known = by_body_.find(body);
  const bool is_loaded = known != by_body_.end() && known->second->is_loaded;
  // Both are upper bounds: the first includes the compiler's garbage, the second all scripts.
  const size_t cache_bytes = std::min(loaded_memory_, text_memory_ + interpreter_memory());
  if (stays && !is_loaded && cache_bytes + body.size() > limits.cache_bytes_max) {
    return std::string(kScriptCacheFull);
  }
  if (known != by_body_.end()) {
    const Scripts::iterator script = known->second;
    if (stays && !is_loaded) {
      loaded_.splice(loaded_.end(), run_, script);
      script->is_loaded = true;
      run_memory_ -= script->memory;
      loaded_memory_ += script->memory;
    }
    touch(script);
    return &*script;
  }
  const Result<Shebang, std::string> shebang = parse_shebang(body);
  if (!shebang) return shebang.error();
  constexpr const char* kName = "@user_script";
  constexpr std::string_view kFailed = "ERR Error compiling script (new function): ";
  // Without its first line, whose end stays, so that lines keep their numbers.
  const std::string_view code = body.substr(shebang->size);
  const auto compiled = interpreter_.load(code, kName, kFailed, limits.guard);
  if (!compiled) return compiled.error();
  Scripts& list = stays ? loaded_ : run_;
  const auto source = std::make_shared<const Attachment>(
      Attachment{.name = sha1_hex(body), .bytes = std::string(body)});
  list.push_front({.source = source,
                   .sha1 = source->name,
                   .body = source->bytes,
                   .memory = *compiled + shebang->size + kScriptOverhead,
                   .flags = shebang->flags,
                   .function = luaL_ref(lua, LUA_REGISTRYINDEX),
                   .is_loaded = stays});
  lua_settop(lua, 0);
  const Scripts::iterator script = list.begin();
  by_sha1_.emplace(script->sha1, script);
  by_body_.emplace(script->body, script);
  text_memory_ += script->body.size() + kScriptOverhead;
  (stays ? loaded_memory_ : run_memory_) += script->memory;
  forget_old(limits.cache_bytes_max / 2);
  interpreter_.collect_garbage_if_due();
  return &*script;
}

void Engine::forget_old(size_t bytes_max) {
  while (run_.size() > kRunMax || (run_.size() > 1 && run_memory_ > bytes_max)) {
    const Script& oldest = run_.back();
    luaL_unref(interpreter_.lua(), LUA_REGISTRYINDEX, oldest.function);
    text_memory_ -= oldest.body.size() + kScriptOverhead;
    run_memory_ -= oldest.memory;
    by_sha1_.erase(oldest.sha1);
    by_body_.erase(oldest.body);
    run_.pop_back();
    ++evicted_;
  }
}

void Engine::run(const Script& script, const Call& call, Host& host, resp::ReplyWriter& reply) {
  lua_State* const lua = interpreter_.lua();
  interpreter_.begin(host, call.memory_max, call.guard);
  lua_rawgeti(lua, LUA_REGISTRYINDEX, interpreter_.globals());
  push_strings(lua, call.keys);
  lua_setfield(lua, -2, "KEYS");
  push_strings(lua, call.arguments);
  lua_setfield(lua, -2, "ARGV");
  lua_pop(lua, 1);
  lua_rawgeti(lua, LUA_REGISTRYINDEX, script.function);
  interpreter_.finish(0, script.sha1, reply, call.debugger);
}

}  // namespace quoris::script
