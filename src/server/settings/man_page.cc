#include "server/settings/man_page.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "server/settings/command_line.h"
#include "server/settings/settings_page.h"
#include "server/settings/versions.h"

namespace quoris::server {
namespace {

class ManWriter {
 public:
  void add_line(std::string_view line) {
    if (line.starts_with("# ") || line.starts_with("<!--")) return;
    if (line.empty()) {
      wants_paragraph_ = !is_begin_;
    } else if (line.starts_with("## ")) {
      add_heading(".SH ", to_upper(line.substr(3)));
    } else if (line.starts_with("### ")) {
      add_heading(".SS ", fmt::format("--{}", line.substr(4)));
    } else {
      add_text(line);
    }
  }

  [[nodiscard]] std::string take() { return std::move(page_); }

 private:
  void add_heading(std::string_view request, std::string_view text) {
    page_ += request;
    add_words(text);
    wants_paragraph_ = false;
    is_begin_ = true;
  }

  void add_text(std::string_view line) {
    if (line.starts_with("- ")) {
      page_ += ".IP \\(bu 2\n";
      line.remove_prefix(2);
    } else if (wants_paragraph_) {
      page_ += ".PP\n";
    }
    wants_paragraph_ = false;
    is_begin_ = false;
    line.remove_prefix(std::min(line.find_first_not_of(' '), line.size()));
    // At the start of a line these two begin a request.
    if (line.starts_with('.') || line.starts_with('\'')) page_ += "\\&";
    add_words(line);
  }

  // A plain '-' may be shown as a hyphen, which nobody can paste into a shell.
  void add_words(std::string_view words) {
    for (const char letter : words) {
      if (letter == '`') {
        is_code_ = !is_code_;
        page_ += is_code_ ? "\\fB" : "\\fR";
      } else if (letter == '\\') {
        page_ += "\\e";
      } else if (letter == '-') {
        page_ += "\\-";
      } else {
        page_ += letter;
      }
    }
    page_ += '\n';
  }

  std::string page_;
  bool is_begin_ = true;  // of a section, which needs no request for a paragraph
  bool wants_paragraph_ = false;
  bool is_code_ = false;
};

}  // namespace

std::string to_man(std::string_view markdown) {
  ManWriter writer;
  while (!markdown.empty()) {
    const std::string_view line = markdown.substr(0, markdown.find('\n'));
    writer.add_line(line);
    markdown.remove_prefix(std::min(line.size() + 1, markdown.size()));
  }
  return writer.take();
}

std::string man_page() {
  return fmt::format(
      ".TH QUORIS 1 \"\" \"quoris {}\"\n"
      ".SH NAME\nquoris \\- key\\-value database that speaks the Redis protocol\n"
      ".SH SYNOPSIS\n\\fBquoris\\fR {}.SH DESCRIPTION\n{}.SH SETTINGS\n{}",
      kQuorisVersion, to_man(kUsage), to_man(subcommands_markdown().append(help_notes())),
      to_man(settings_page()));
}

}  // namespace quoris::server
