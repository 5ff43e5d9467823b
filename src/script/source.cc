#include "script/source.h"

#include <utility>

#include "script/budget.h"

namespace quoris::script {

namespace {

// Feeds the parser small slices, because parsing takes quadratic time for some expressions.
class SourceReader {
 public:
  // `function`: stack index of a function that returns more text; 0: there is only `text`.
  SourceReader(lua_State* lua, std::string_view text, int function)
      : lua_(lua), rest_(text), function_(function) {}

  bool compile(const char* name) {
    if (const char* const error = count_piece()) {
      lua_pushstring(lua_, error);
      return false;
    }
    lua_pushstring(lua_, name);  // the parser does not protect it from the collector
    lua_pushnil(lua_);
    piece_index_ = lua_gettop(lua_);
    Context& context = context_of(lua_);
    const bool was_limited = std::exchange(context.is_limited, true);
    const bool is_compiled = lua_load(lua_, read, this, name) == 0;
    context.is_limited = was_limited;
    lua_replace(lua_, piece_index_ - 1);
    lua_settop(lua_, piece_index_ - 1);
    return is_compiled;
  }

 private:
  static constexpr size_t kSliceSize = 1024;

  static const char* read(lua_State* /*lua*/, void* self, size_t* size) {
    const std::string_view slice = static_cast<SourceReader*>(self)->next_slice();
    *size = slice.size();
    return slice.data();
  }

  std::string_view next_slice() {
    if (rest_.empty() && function_ != 0) fetch_piece();
    const std::string_view slice = rest_.substr(0, kSliceSize);
    rest_.remove_prefix(slice.size());
    if (slice.size() == kSliceSize) poll_host(lua_);
    return slice;
  }

  void fetch_piece() {
    WorkMeter(lua_).spend_on_scan();
    luaL_checkstack(lua_, 2, "too many nested functions");
    lua_pushvalue(lua_, function_);
    lua_call(lua_, 0, 1);
    lua_replace(lua_, piece_index_);
    if (lua_isnil(lua_, piece_index_)) return;
    if (lua_isstring(lua_, piece_index_) == 0) {
      luaL_error(lua_, "reader function must return a string");
    }
    rest_ = check_string(lua_, piece_index_);
    if (const char* const error = count_piece()) luaL_error(lua_, "%s", error);
  }

  // Returns why the piece in `rest_` is rejected, or null.
  const char* count_piece() {
    if (total_ == 0 && rest_.starts_with(LUA_SIGNATURE[0]))
      return "loading compiled code is not allowed";
    total_ += rest_.size();
    return total_ > kSourceSizeMax ? "source is longer than 1 GiB" : nullptr;
  }

  lua_State* lua_;
  std::string_view rest_;
  int function_;
  int piece_index_ = 0;  // the stack slot that keeps the current piece alive
  size_t total_ = 0;
};

}  // namespace

bool compile(lua_State* lua, std::string_view source, const char* name) {
  return SourceReader(lua, source, 0).compile(name);
}

bool compile_pieces(lua_State* lua, int reader, const char* name) {
  return SourceReader(lua, {}, reader).compile(name);
}

}  // namespace quoris::script
