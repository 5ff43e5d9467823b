// The program: reads settings from flags, environment and config file and runs a server with them
// (program/server.h) until a signal or SHUTDOWN; or does what a subcommand says.
//
// Exit status: 0 after a clean stop, 1 when the start fails, and then standard error says why, with
// a line for each setting that is refused; 1 also when the node has lost its place in a cluster.
// Relative paths in settings are relative to where the process was started.
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "cluster/control/check.h"
#include "cluster/control/recover.h"
#include "command/docs_page.h"
#include "importing/export.h"
#include "importing/import.h"
#include "net/event_loop.h"
#include "net/files.h"
#include "net/mapped_file.h"
#include "net/uv_clock.h"
#include "net/uv_disk.h"
#include "net/uv_rng.h"
#include "persistence/check.h"
#include "program/client_edge.h"
#include "program/entry.h"
#include "program/server.h"
#include "restore/restore.h"
#include "restore/survivor.h"
#include "server/admin/rows/rows.h"
#include "server/admin/start_users.h"
#include "server/settings/command_line.h"
#include "server/settings/config_file.h"
#include "server/settings/man_page.h"
#include "server/settings/settings_page.h"
#include "server/settings/settings_table.h"
#include "server/settings/versions.h"

namespace quoris {
namespace {

using program::print_to;
using server::CommandLine;

using Assignments = std::vector<server::Assignment>;

server::ConfigFiles config_files() { return {.read = &net::read_file, .match = &net::match_files}; }

// Reads the config file, if there is one; its name goes to the settings.
Result<Assignments> read_config(const CommandLine& line, server::Settings& settings) {
  if (line.config_from_stdin) {
    const Result<std::string> text = net::read_standard_input();
    if (!text) return text.error();
    return server::parse_config(*text, "standard input", config_files());
  }
  const std::string& path = line.config_file;
  if (path.empty()) return Assignments();
  const Result<std::string> text = net::read_file(path);
  if (!text) {
    const bool is_number = path.find_first_not_of("0123456789") == std::string::npos;
    return Error{text.error().code,
                 fmt::format("config file {}: {}{}", server::shown_word(path), text.error().message,
                             is_number ? "; a port is given as --port " + path : "")};
  }
  Result<std::string> absolute = net::absolute_path(path);
  if (!absolute) return absolute.error();
  settings.set_config_file(std::move(absolute).value());
  return server::parse_config(*text, path, config_files());
}

// The file first, then the environment, then flags: who comes later wins.
Status load_settings(const CommandLine& line, server::Settings& settings) {
  Result<Assignments> found = read_config(line, settings);
  if (!found) return found.error();
  Assignments all = std::move(found).value();
  for (server::Assignment& each : server::parse_includes(line.includes, config_files())) {
    all.push_back(std::move(each));
  }
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) environment.emplace_back(*entry);
  for (server::Assignment& each : server::parse_environment(environment)) {
    all.push_back(std::move(each));
  }
  all.insert(all.end(), line.assignments.begin(), line.assignments.end());
  return settings.apply_all(all);
}

// The lines of `message`, each with the program's name.
void complain(const std::string& message) {
  std::string text = "quoris: " + message + "\n";
  for (size_t at = text.find('\n'); at + 1 < text.size(); at = text.find('\n', at + 1)) {
    text.insert(at + 1, "quoris: ");
  }
  std::fwrite(text.data(), 1, text.size(), stderr);
}

int fail(const Error& error, int status = EXIT_FAILURE) {
  complain(error.message);
  return status;
}

int print(const std::string& text) {
  const bool whole = std::fwrite(text.data(), 1, text.size(), stdout) == text.size();
  return whole && std::fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

int run(const CommandLine& line) {
  server::Settings settings{server::command_table()};
  if (const Status status = load_settings(line, settings); !status) return fail(status.error());
  const Result<std::unique_ptr<program::Server>> server = program::Server::open(settings);
  if (!server) return fail(server.error());
  return (*server)->run();
}

// Looks for what a start would find on this machine, as far as looking changes nothing.
Status check_places(const server::SettingValues& values) {
  using Place = std::pair<std::string_view, const std::string&>;
  for (const auto& [name, path] :
       {Place{"logfile", values.logfile}, Place{"unixsocket", values.unixsocket}}) {
    const Status place = net::check_place_of_file(path);
    if (place) continue;
    return Error{place.error().code,
                 fmt::format("{} {}: {}", name, server::shown_word(path), place.error().message)};
  }
  if (program::keeps_nothing(values)) return ok();
  const Status place = net::check_place_of_directory(values.data_dir);
  if (place) return ok();
  return Error{
      place.error().code,
      fmt::format("data-dir {}: {}", server::shown_word(values.data_dir), place.error().message)};
}

// Loads the certificates and keys as a start does.
Status check_encryption(const server::Settings& settings) {
  program::StderrSink warnings;
  net::UvClock clock;
  return program::Encryption(warnings, clock, settings).load();
}

int run_check_config(const CommandLine& line) {
  server::Settings settings{server::command_table()};
  const Status status = load_settings(line, settings);
  for (const std::string& warning : settings.warnings()) {
    complain("warning: " + warning);
  }
  if (!status) return fail(status.error());
  if (const Status places = check_places(settings.values()); !places) return fail(places.error());
  if (const Status keys = check_encryption(settings); !keys) return fail(keys.error());
  if (const Status users = server::load_users(settings, &net::read_file); !users) {
    return fail(users.error());
  }
  return print("# The settings are fine. Those that differ from the defaults:\n" +
               server::describe_config(settings.values()));
}

// The exit status of `quoris check`: 0 sound, 1 damaged, 2 it could not be found out.
constexpr int kNotChecked = 2;

void print_line(std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fputc('\n', stdout);
}

int run_check(const CommandLine& line) {
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop.error(), kNotChecked);
  net::UvDisk disk(**loop);
  const auto check_cluster = [&](const persistence::LineSink& out) {
    return control::check_cluster_files(disk, line.data_dir, out);
  };
  const auto check = [&] {
    switch (line.action) {
      case CommandLine::Action::check_dump:
        return persistence::dump_directory(disk, line.data_dir, print_line);
      case CommandLine::Action::check_repair:
        return persistence::repair_directory(disk, line.data_dir, print_line, check_cluster);
      default:
        return persistence::check_directory(disk, line.data_dir, print_line, check_cluster);
    }
  };
  const Result<bool> is_sound = check();
  if (!is_sound) return fail(is_sound.error(), kNotChecked);
  return *is_sound ? EXIT_SUCCESS : EXIT_FAILURE;
}

int run_recover(const CommandLine& line) {
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop.error());
  net::UvDisk disk(**loop);
  net::UvRng rng;
  const std::vector<std::string> transactions =
      restore::describe_transactions(disk, line.data_dir, net::UvClock().wall_us() / 1000);
  const Status done = control::recover_as_new_cluster(disk, rng, line.data_dir, &print_line);
  if (!done) return fail(done.error());
  for (const std::string& text : transactions) print_line(text);
  return EXIT_SUCCESS;
}

void use_password_of_environment(std::string& given) {
  const char* const password = std::getenv("REDISCLI_AUTH");
  if (given.empty() && password != nullptr) given = password;
}

int run_restore(const CommandLine& line) {
  const Result<program::TlsFlags> tls_flags = program::take_tls_flags(line.rest);
  if (!tls_flags) return fail(tls_flags.error());
  Result<restore::Options> options = restore::parse_options(tls_flags->rest);
  if (!options) return fail(options.error());
  if (options->shows_help) return print(restore::help_text() + std::string(program::kTlsFlagsHelp));
  use_password_of_environment(options->filler.target.password);
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop.error());
  net::UvDisk disk(**loop);
  program::ClientEdge edge(**loop);
  if (const Status used = edge.use(*tls_flags); !used) return fail(used.error());
  const Status done = restore::run(disk, edge.edge(), *options, print_to(stdout));
  return done ? EXIT_SUCCESS : fail(done.error());
}

int run_import(const CommandLine& line) {
  constexpr int kSomeLeftOut = 3;
  const Result<program::TlsFlags> tls_flags = program::take_tls_flags(line.rest);
  if (!tls_flags) return fail(tls_flags.error());
  Result<importing::Options> options = importing::parse_options(tls_flags->rest);
  if (!options) return fail(options.error());
  if (options->shows_help)
    return print(importing::help_text() + std::string(program::kTlsFlagsHelp));
  use_password_of_environment(options->filler.target.password);
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop.error());
  program::ClientEdge edge(**loop);
  if (const Status used = edge.use(*tls_flags); !used) return fail(used.error());
  net::UvRng rng;
  std::list<net::MappedFile> mapped;
  const importing::Files files{
      .exists = net::exists,
      .read = [&mapped](const std::string& path) -> Result<std::string_view> {
        Result<net::MappedFile> file = net::MappedFile::open(path);
        if (!file) return file.error();
        return mapped.emplace_back(std::move(file).value()).bytes();
      },
      .spool = [&mapped](const importing::Producer& produce) -> Result<std::string_view> {
        Result<net::MappedFile> file = net::MappedFile::spool(produce);
        if (!file) return file.error();
        return mapped.emplace_back(std::move(file).value()).bytes();
      }};
  const Result<bool> done = importing::run(files, rng, edge.edge(), *options, print_to(stdout));
  if (!done) return fail(done.error());
  return *done ? EXIT_SUCCESS : kSomeLeftOut;
}

int run_export(const CommandLine& line) {
  const Result<program::TlsFlags> tls_flags = program::take_tls_flags(line.rest);
  if (!tls_flags) return fail(tls_flags.error());
  Result<importing::ExportOptions> options = importing::parse_export_options(tls_flags->rest);
  if (!options) return fail(options.error());
  if (options->shows_help)
    return print(importing::export_help_text() + std::string(program::kTlsFlagsHelp));
  use_password_of_environment(options->password);
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop.error());
  net::UvDisk disk(**loop);
  program::ClientEdge edge(**loop);
  if (const Status used = edge.use(*tls_flags); !used) return fail(used.error());
  const Status done = importing::run_export(disk, edge.edge(), *options, print_to(stdout));
  return done ? EXIT_SUCCESS : fail(done.error());
}

// Replaces this process with quoris-sim, which is installed in the same directory.
int run_sim(const CommandLine& line) {
  const Result<std::string> self = net::real_path("/proc/self/exe");
  if (!self) return fail(self.error());
  std::string path = self->substr(0, self->rfind('/')) + "/quoris-sim";
  std::vector<std::string> words = line.rest;
  std::vector<char*> arguments{path.data()};
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  execv(path.c_str(), arguments.data());
  constexpr int kNotSimulated = 2;  // 1 would mean that a seed failed
  complain(fmt::format("cannot run the simulator {}: {}; scripts/build builds it", path,
                       std::strerror(errno)));
  return kNotSimulated;
}

int run_program(const std::vector<std::string>& arguments) {
  const Result<CommandLine> line = server::parse_command_line(arguments);
  if (!line) {
    return fail(line.error(), server::asks_for_check(arguments) ? kNotChecked : EXIT_FAILURE);
  }
  switch (line->action) {
    case CommandLine::Action::help:
      return print(server::help_text());
    case CommandLine::Action::version:
      return print(server::version_text());
    case CommandLine::Action::docs_settings:
      return print(server::settings_page());
    case CommandLine::Action::docs_man:
      return print(server::man_page());
    case CommandLine::Action::docs_commands:
      return print(command::commands_markdown(server::command_table()));
    case CommandLine::Action::check_help:
      return print(server::check_help_text());
    case CommandLine::Action::check:
    case CommandLine::Action::check_dump:
    case CommandLine::Action::check_repair:
      return run_check(*line);
    case CommandLine::Action::recover:
      return run_recover(*line);
    case CommandLine::Action::recover_help:
      return print(server::recover_help_text());
    case CommandLine::Action::restore:
      return run_restore(*line);
    case CommandLine::Action::import_files:
      return run_import(*line);
    case CommandLine::Action::export_file:
      return run_export(*line);
    case CommandLine::Action::simulate:
      return run_sim(*line);
    case CommandLine::Action::check_config:
      return run_check_config(*line);
    case CommandLine::Action::check_config_help:
      return print(server::check_config_help_text());
    case CommandLine::Action::run:
      return run(*line);
  }
  return EXIT_FAILURE;
}

}  // namespace
}  // namespace quoris

int main(int argc, char** argv) { return quoris::program::enter(argc, argv, &quoris::run_program); }
