// The JSON type as the rest of the program sees it, with its encoding in dump.rdb.
#include "types/json/commands/handlers.h"
#include "types/json/document/document.h"
#include "types/json/errors.h"
#include "types/json/rdb_encoder.h"
#include "types/json/text/parser.h"
#include "types/json/text/printer.h"
#include "types/type_module.h"

namespace quoris::types::json {

namespace {

// Both encodings are one string.
constexpr uint32_t kTextVersion = 3;  // up to Redis 8.6, and valkey-json
constexpr uint32_t kCborVersion = 4;

bool is_block(std::string_view bytes) { return packed::is_valid_value(bytes, kDepthMax); }

rdb::Verdict parse_stored(std::string_view bytes, uint32_t version, Builder& out, Breath& breath,
                          MemoryGuard* memory) {
  if (version == kCborVersion) {
    const CborResult result = parse_cbor(bytes, out, breath);
    if (result == CborResult::beyond_limits) return rdb::Verdict::unsupported;
    return result == CborResult::parsed ? rdb::Verdict::good : rdb::Verdict::damaged;
  }
  const std::optional<std::string> error = parse_json(bytes, out, breath, memory);
  if (!error) return rdb::Verdict::good;
  const bool is_beyond_limits = *error == errors::kTooLarge || error->starts_with(errors::kTooDeep);
  return is_beyond_limits ? rdb::Verdict::unsupported : rdb::Verdict::damaged;
}

rdb::Verdict load(rdb::ModuleReader& in, uint32_t version, Breath& breath,
                  store::RecordContent& out) {
  if (version != kTextVersion && version != kCborVersion) return rdb::Verdict::unsupported;
  const std::string_view bytes = in.read_string();
  // Parsing and the document take several times the text.
  if (!in.source().claim_kept(0, 6 * bytes.size())) return rdb::Verdict::damaged;
  Builder builder;
  const rdb::Verdict verdict = parse_stored(bytes, version, builder, breath, in.source().memory());
  if (verdict != rdb::Verdict::good) return verdict;
  if (builder.value().size() <= kSmallBytesMax) {
    out.block = builder.value();
  } else {
    out.large = std::make_unique<Document>(builder.value(), breath);
  }
  return verdict;
}

class SaveSteps final : public Breather {
 public:
  explicit SaveSteps(const rdb::SaveStep& step) : step_(step) {}

  void breathe() override {
    if (step_) step_(Breath::kUnits);
  }

 private:
  const rdb::SaveStep& step_;
};

void save(const store::Entry& entry, rdb::ModuleWriter& out, const rdb::SaveStep& step) {
  SaveSteps steps(step);
  Breath breath(&steps);
  Printer printer(breath);
  printer.value(root_of(entry));
  out.write_string(printer.text());
}

void render_document(const store::Entry& entry, Breath& breath, CommandSink& out) {
  Printer printer(breath);
  printer.value(root_of(entry));
  out.command({"JSON.SET", entry.key(), "$", printer.text()});
}

}  // namespace

const TypeModule& type_module() {
  static const TypeModule module{
      .info = {.type = store::Type::json,
               .name = "ReJSON-RL",
               .create = &Document::create,
               .are_records = &are_records,
               .is_block = &is_block,
               .render_value = &render_document},
      .commands = {.rows = &command_rows,
                   .category = "json",
                   .title = "JSON",
                   .module_name = "ReJSON",
                   .module_version = 20809},
      .rdb =
          {.module = {.name = "ReJSON-RL", .version = kTextVersion, .load = &load, .save = &save},
           .begin_encoding = &begin_encoding},
      .http = {.command = "JSON.GET", .is_json_text = true},
  };
  return module;
}

}  // namespace quoris::types::json
