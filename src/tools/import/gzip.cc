#include "tools/import/gzip.h"

#define ZLIB_CONST
#include <fmt/format.h>
#include <zlib.h>

#include <memory>
#include <string>

namespace quoris::tools {

Status gunzip(std::string_view bytes, const ByteSink& sink) {
  constexpr int kGzipWindowBits = MAX_WBITS + 16;  // 16 selects the gzip wrapper
  constexpr size_t kStepBytes = size_t{256} << 10;
  z_stream stream{};
  if (inflateInit2(&stream, kGzipWindowBits) != Z_OK) {
    return Error{Errc::limit_exceeded, "not enough memory to decompress it"};
  }
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> closer(&stream, &inflateEnd);
  std::string output(kStepBytes, '\0');
  std::string_view rest = bytes;
  while (true) {
    const std::string_view input = rest.substr(0, kStepBytes);
    stream.next_in = reinterpret_cast<const Bytef*>(input.data());
    stream.avail_in = static_cast<uInt>(input.size());
    stream.next_out = reinterpret_cast<Bytef*>(output.data());
    stream.avail_out = static_cast<uInt>(output.size());
    const int result = inflate(&stream, Z_NO_FLUSH);
    rest.remove_prefix(input.size() - stream.avail_in);
    if (result == Z_BUF_ERROR) return Error{Errc::corrupt, "the gzip data is truncated"};
    if (result != Z_OK && result != Z_STREAM_END) {
      return Error{Errc::corrupt, fmt::format("the gzip data is damaged before byte {}: {}",
                                              bytes.size() - rest.size(),
                                              stream.msg != nullptr ? stream.msg : zError(result))};
    }
    Status taken = sink({output.data(), output.size() - stream.avail_out});
    if (!taken) return taken;
    if (result != Z_STREAM_END) continue;
    if (rest.find_first_not_of('\0') == std::string_view::npos) return ok();
    inflateReset(&stream);
  }
}

}  // namespace quoris::tools
