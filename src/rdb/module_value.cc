#include "rdb/module_value.h"

#include <bit>

#include "base/assert.h"
#include "base/ids.h"
#include "rdb/value_reader.h"
#include "rdb/value_writer.h"

namespace quoris::rdb {

namespace {

// An id has six bits for each character of the name, and then the version.
constexpr std::string_view kModuleIdCharacters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
constexpr size_t kModuleNameSize = 9;
constexpr unsigned kCharacterBits = 6;
constexpr unsigned kModuleVersionBits = 10;

}  // namespace

void ModuleReader::expect(ModuleItem item) {
  if (read_length(reader_) != raw(item)) reader_.fail();
}

uint64_t ModuleReader::read_unsigned() {
  expect(ModuleItem::unsigned_integer);
  return read_length(reader_);
}

double ModuleReader::read_double() {
  expect(ModuleItem::real);
  return reader_.real();
}

std::string_view ModuleReader::read_string() {
  expect(ModuleItem::string);
  return rdb::read_string(reader_, decompressed_);
}

StoredString ModuleReader::read_stored_string() {
  expect(ModuleItem::string);
  return rdb::read_stored_string(reader_, decompressed_);
}

bool ModuleReader::read_end() {
  expect(ModuleItem::end);
  return is_good();
}

void ModuleWriter::write_unsigned(uint64_t number) {
  append_length(out_, raw(ModuleItem::unsigned_integer));
  append_length(out_, number);
}

void ModuleWriter::write_double(double number) {
  append_length(out_, raw(ModuleItem::real));
  append_little(out_, std::bit_cast<uint64_t>(number), sizeof number);
}

void ModuleWriter::write_string(std::string_view bytes) {
  begin_string(bytes.size());
  append(bytes);
}

void ModuleWriter::begin_string(uint64_t size) {
  append_length(out_, raw(ModuleItem::string));
  append_length(out_, size);
}

void ModuleWriter::begin_compressed_string(uint64_t size, uint64_t packed_size) {
  constexpr char kCompressedMark = '\xC3';
  append_length(out_, raw(ModuleItem::string));
  out_ += kCompressedMark;
  append_length(out_, packed_size);
  append_length(out_, size);
}

void ModuleWriter::write_end() { append_length(out_, raw(ModuleItem::end)); }

ModuleId decode_module_id(uint64_t id) {
  ModuleId decoded{.name = std::string(kModuleNameSize, ' '),
                   .version = static_cast<uint32_t>(id % (1U << kModuleVersionBits))};
  id >>= kModuleVersionBits;
  for (size_t i = kModuleNameSize; i > 0; --i, id >>= kCharacterBits) {
    decoded.name[i - 1] = kModuleIdCharacters[id % kModuleIdCharacters.size()];
  }
  return decoded;
}

uint64_t encode_module_id(std::string_view name, uint32_t version) {
  QUORIS_ASSERT(name.size() == kModuleNameSize && version >> kModuleVersionBits == 0);
  uint64_t id = 0;
  for (const char character : name) {
    const size_t index = kModuleIdCharacters.find(character);
    QUORIS_ASSERT(index != std::string_view::npos);
    id = id << kCharacterBits | index;
  }
  return id << kModuleVersionBits | version;
}

}  // namespace quoris::rdb
