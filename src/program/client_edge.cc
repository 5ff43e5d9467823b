#include "program/client_edge.h"

#include <fmt/format.h>

#include <cstdio>

namespace quoris::program {

namespace {

// Where a flag's value goes; null: it is no flag of TLS with a value.
std::string* place_of(std::string_view flag, tls::TlsOptions& options) {
  if (flag == "--cacert") return &options.ca_cert_file;
  if (flag == "--cacertdir") return &options.ca_cert_dir;
  if (flag == "--sni") return &options.server_name;
  if (flag == "--cert") return &options.client.cert_file;
  return flag == "--key" ? &options.client.key_file : nullptr;
}

}  // namespace

Result<TlsFlags> take_tls_flags(std::span<const std::string> words) {
  TlsFlags flags;
  flags.options.trusts_system = true;
  flags.options.verifies_name = true;
  std::string_view last;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    std::string* const place = place_of(word, flags.options);
    if (word == "--tls") {
      flags.is_on = true;
      continue;
    }
    if (place == nullptr && word != "--insecure" && word != "--no-verify-name") {
      flags.rest.push_back(word);
      continue;
    }
    last = word;
    if (place == nullptr) {
      flags.options.verifies_name = false;
      if (word == "--insecure") flags.options.trusts_everybody = true;
    } else if (i + 1 == words.size()) {
      return Error{Errc::invalid_argument, word + " needs a value"};
    } else {
      *place = words[++i];
    }
  }
  if (!flags.is_on && !last.empty()) {
    return Error{Errc::invalid_argument, fmt::format("{} needs --tls", last)};
  }
  return flags;
}

Status ClientEdge::use(const TlsFlags& flags) {
  if (!flags.is_on) return ok();
  if (Status loaded = context_.load(flags.options); !loaded) return loaded;
  encrypted_.emplace(tls::Surroundings{.timers = timers_, .reports = reports_}, context_,
                     transport_);
  return ok();
}

tools::Client::Edge ClientEdge::edge() {
  Transport& plain = transport_;
  return {.transport = encrypted_ ? *encrypted_ : plain,
          .timers = timers_,
          .clock = clock_,
          .sleep = [this] { loop_.run(); },
          .wake = [this] { loop_.stop(); },
          .take_refusal =
              [this] {
                const std::string why = reports_.take_refusal();
                if (why.empty()) return std::string();
                return fmt::format(
                    "the server refuses the TLS handshake ({}); give a client certificate "
                    "that it trusts with --cert and --key",
                    why);
              }};
}

void StderrSink::write(LogLevel /*level*/, std::string_view line) {
  fmt::print(stderr, "quoris: {}\n", line);
}

}  // namespace quoris::program
