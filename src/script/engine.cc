#include "script/engine.h"

#include <algorithm>
#include <array>

#include "base/text.h"
#include "script/lua.h"
#include "script/sha1.h"
#include "script/shebang.h"
#include "script/source.h"
#include "script/values.h"

namespace quoris::script {

namespace {

constexpr size_t kSha1Size = 40;

}  // namespace

void Engine::flush() {
  by_sha1_.clear();
  by_body_.clear();
  loaded_.clear();
  run_.clear();
  text_memory_ = 0;
  interpreter_.restart();
}

void Engine::touch(Scripts::iterator script) {
  if (!script->is_loaded) run_.splice(run_.begin(), run_, script);
}

const Script* Engine::find(std::string_view sha1) {
  if (sha1.size() != kSha1Size) return nullptr;
  std::array<char, kSha1Size> name = {};
  std::ranges::transform(sha1, name.begin(), lower);
  const auto found = by_sha1_.find({name.data(), name.size()});
  if (found == by_sha1_.end()) return nullptr;
  touch(found->second);
  return &*found->second;
}

Result<const Script*, std::string> Engine::load(std::string_view body, bool stays) {
  lua_State* const lua = interpreter_.lua();
  const auto known = by_body_.find(body);
  if (known != by_body_.end()) {
    const Scripts::iterator script = known->second;
    if (stays && !script->is_loaded) {
      loaded_.splice(loaded_.end(), run_, script);
      script->is_loaded = true;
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
  if (!compile(lua, code, kName)) {
    std::string error(kFailed);
    error += lua_tostring(lua, -1);
    lua_settop(lua, 0);
    return error;
  }
  Scripts& list = stays ? loaded_ : run_;
  const auto source = std::make_shared<const Attachment>(
      Attachment{.name = sha1_hex(body), .bytes = std::string(body)});
  list.push_front({.source = source,
                   .sha1 = source->name,
                   .body = source->bytes,
                   .flags = shebang->flags,
                   .function = luaL_ref(lua, LUA_REGISTRYINDEX),
                   .is_loaded = stays});
  lua_settop(lua, 0);
  const Scripts::iterator script = list.begin();
  by_sha1_.emplace(script->sha1, script);
  by_body_.emplace(script->body, script);
  text_memory_ += script->body.size() + sizeof(Script);
  forget_old();
  return &*script;
}

void Engine::forget_old() {
  while (run_.size() > kRunMax) {
    const Script& oldest = run_.back();
    luaL_unref(interpreter_.lua(), LUA_REGISTRYINDEX, oldest.function);
    text_memory_ -= oldest.body.size() + sizeof(Script);
    by_sha1_.erase(oldest.sha1);
    by_body_.erase(oldest.body);
    run_.pop_back();
    ++evicted_;
  }
}

void Engine::run(const Script& script, const Call& call, Host& host, resp::ReplyWriter& reply) {
  lua_State* const lua = interpreter_.lua();
  interpreter_.begin(host, call.memory_max);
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
