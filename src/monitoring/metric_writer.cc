#include "monitoring/metric_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/append_format.h"
#include "base/json_writer.h"

namespace quoris::server {
namespace {

constexpr std::string_view kReplacement = "\xef\xbf\xbd";

std::string_view name_of(MetricKind kind) {
  if (kind == MetricKind::gauge) return "gauge";
  return kind == MetricKind::counter ? "counter" : "histogram";
}

// As it stands between quotes.
void append_escaped(std::string& out, std::string_view text) {
  constexpr char kDelete = 0x7f;
  while (!text.empty()) {
    const char c = text.front();
    const size_t length = utf8_length(text);
    const bool is_control = (c >= 0 && c < ' ' && c != '\n') || c == kDelete;
    if (length == 0 || is_control) {
      out += kReplacement;
    } else if (c == '\n') {
      out += "\\n";
    } else {
      if (c == '"' || c == '\\') out += '\\';
      out += text.substr(0, length);
    }
    text.remove_prefix(std::max<size_t>(length, 1));
  }
}

std::string written(MetricWriter::Labels labels) {
  std::string text;
  for (const Label& label : labels) {
    if (!text.empty()) text += ',';
    text += label.name;
    text += "=\"";
    append_escaped(text, label.value);
    text += '"';
  }
  return text;
}

}  // namespace

void MetricWriter::add(Labels labels, double value) { write_sample({}, written(labels), value); }

void MetricWriter::add(Labels labels, const Histogram& times, uint64_t sum_ns,
                       const Buckets& buckets) {
  std::vector<uint64_t> counts(buckets.ends_ns.size());
  times.count_at_or_below(buckets.ends_ns, counts);
  const std::string own = written(labels);
  const std::string before = own.empty() ? own : own + ',';
  for (size_t i = 0; i < counts.size(); ++i) {
    const double end = static_cast<double>(buckets.ends_ns[i]) / buckets.unit_ns;
    write_sample("_bucket", fmt::format("{}le=\"{}\"", before, end),
                 static_cast<double>(counts[i]));
  }
  const auto count = static_cast<double>(times.count());
  write_sample("_bucket", before + "le=\"+Inf\"", count);
  write_sample("_sum", own, static_cast<double>(sum_ns) / buckets.unit_ns);
  write_sample("_count", own, count);
}

void MetricWriter::write_head() {
  has_samples_ = true;
  append_format(out_, "# HELP {} {}\n# TYPE {} {}\n", metric_->name, metric_->help, metric_->name,
                name_of(metric_->kind));
}

void MetricWriter::write_sample(std::string_view suffix, std::string_view labels, double value) {
  if (!has_samples_) write_head();
  out_ += metric_->name;
  out_ += suffix;
  if (!labels.empty()) {
    out_ += '{';
    out_ += labels;
    out_ += '}';
  }
  append_format(out_, " {}\n", value);
}

}  // namespace quoris::server
