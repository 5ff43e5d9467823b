#include "http/page.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <array>
#include <string>

#include "base/assert.h"
#include "http/encodings.h"

namespace quoris::http {

namespace {

// 'sha256-...' of what stands between the two.
std::string hash_between(std::string_view begin, std::string_view end) {
  const size_t from = page().find(begin);
  QUORIS_ASSERT(from != std::string_view::npos);
  const std::string_view rest = page().substr(from + begin.size());
  const std::string_view text = rest.substr(0, rest.find(end));
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  const int done =
      EVP_Digest(text.data(), text.size(), digest.data(), &size, EVP_sha256(), nullptr);
  QUORIS_ASSERT(done == 1);
  return fmt::format("'sha256-{}'",
                     encode_base64({reinterpret_cast<const char*>(digest.data()), size}));
}

}  // namespace

std::string_view page_policy() {
  static const std::string policy = fmt::format(
      "default-src 'none'; script-src {}; style-src {}; img-src data:; connect-src 'self'; "
      "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
      hash_between("<script>", "</script>"), hash_between("<style>", "</style>"));
  return policy;
}

std::string_view login_page() {
  return R"(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Log in to Quoris</title>
<h1>Log in to Quoris</h1>
<p>This node needs a valid user name and password. For the password of <code>requirepass</code>,
the user name is <code>default</code>.</p>
<p><a href="">Try again</a></p>
</html>
)";
}

}  // namespace quoris::http
