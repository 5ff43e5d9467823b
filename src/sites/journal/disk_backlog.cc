#include "sites/journal/disk_backlog.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "routing/node_queries.h"
#include "server/runtime/runtime.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

// A read takes several turns, and a turn may write megabytes. So reads grow with the memory budget.
constexpr uint64_t kBacklogCopyBytesMin = uint64_t{512} << 10;
constexpr uint64_t kBacklogServedBytesMax = uint64_t{4} << 20;
constexpr uint64_t kBacklogRemoteBytesMax = uint64_t{384} << 10;  // an answer is one bus frame
// Between reads that find little, so that the files get few and large writes.
constexpr uint64_t kBacklogGatherUs = 50 * kUsPerMs;
constexpr uint64_t kBacklogFullPauseUs = 10 * kUsPerSecond;
// A replica has no journal for a moment while it is resynced.
constexpr uint64_t kBacklogGraceUs = 30 * kUsPerSecond;

struct BacklogAnswer {
  NodeNumber from{0};
  std::string bytes{};

  static constexpr FieldList<&BacklogAnswer::from, &BacklogAnswer::bytes> kFields{};
};

void update_extent(persistence::JournalFiles& files, DiskBacklog::Extent& extent) {
  const bool is_same = extent.id == files.id() && extent.first == files.begin();
  extent = {files.id(), files.begin(), files.end(), files.disk_bytes(),
            is_same ? extent.first_ms : 0};
  if (extent.first_ms != 0 || extent.first == extent.end) return;
  static_cast<void>(files.read(extent.first, [&](std::string_view /*bytes*/, int64_t time_ms) {
    if (extent.first_ms == 0) extent.first_ms = time_ms;
  }));
}

}  // namespace

struct DiskBacklog::Query {
  store::JournalStatus journal{};
  uint64_t offset = 0;
  uint64_t bytes_max = 0;

  static constexpr FieldList<&Query::journal, &Query::offset, &Query::bytes_max> kFields{};
};

DiskBacklog::DiskBacklog(Runtime& runtime, Storage& storage, JournalClient& journal)
    : runtime_(runtime), storage_(storage), journal_(journal) {
  storage.durability().retention().set_expendable(this);
  journal.set_fallback(
      [this](const store::JournalStatus& status, const JournalRequest& read, Served served) {
        const Query query{.journal = status,
                          .offset = read.offset,
                          .bytes_max = std::min(read.bytes_max, kBacklogServedBytesMax)};
        read_here(query, [this, query, served = std::move(served)](std::string bytes) {
          if (bytes.empty()) return read_elsewhere(query, other_replicas(), served);
          served(std::move(bytes));
        });
      });
}

DiskBacklog::~DiskBacklog() {
  storage_.durability().retention().set_expendable(nullptr);
  journal_.set_fallback(nullptr);
}

void DiskBacklog::on_recovered() {
  const persistence::DataDirectory* const directory = storage_.durability().directory();
  if (directory == nullptr) return;
  files_ =
      std::make_shared<Files>(runtime_.env().disk, directory->path(), persistence::kJournalPrefix);
  if (const Status opened = files_->open(); !opened) {
    warn(opened.error());
    static_cast<void>(files_->clear());
  }
  update_extent(*files_, extent_);
  wanted_us_ = now_us();
}

uint64_t DiskBacklog::now_us() const { return runtime_.env().clock.monotonic_ns() / kNsPerUs; }

int64_t DiskBacklog::retained_s() const {
  if (extent_.first_ms == 0) return 0;
  return std::max<int64_t>(runtime_.now_ms() - extent_.first_ms, 0) / kMsPerSecond;
}

void DiskBacklog::report_tables(TableSizes& tables) const {
  tables.add("disk_backlog_jobs", jobs_.size(), 2);
}

void DiskBacklog::warn(const Error& error) {
  constexpr uint64_t kIntervalUs = 600 * kUsPerSecond;
  if (now_us() < next_warning_us_) return;
  next_warning_us_ = now_us() + kIntervalUs;
  runtime_.log().write(LogLevel::warning,
                       "the disk backlog is incomplete: {}. A follower that falls behind may need "
                       "a full sync. Check the disk and its free space",
                       error.message);
}

// --- disk jobs -----------------------------------------------------------------------------------

void DiskBacklog::submit(Job job) {
  jobs_.push_back(std::move(job));
  if (jobs_.size() == 1) run_job();
}

void DiskBacklog::run_job() {
  job_began_us_ = now_us();
  // Shared with the job, which may outlive this object.
  const auto extent = std::make_shared<Extent>(extent_);
  runtime_.env().disk.submit(
      [files = files_, work = std::move(jobs_.front().work), extent] {
        Status status = work(*files);
        update_extent(*files, *extent);
        return status;
      },
      [this, self = self_.ref(), extent](const Status& status) {
        if (self.get() == nullptr) return;
        extent_ = *extent;
        if (!status) warn(status.error());
        const auto done = std::move(jobs_.front().done);
        jobs_.pop_front();
        if (!jobs_.empty()) run_job();
        done(status);
      });
}

// --- space ---------------------------------------------------------------------------------------

bool DiskBacklog::is_wanted() const {
  return runtime_.values().repl_backlog_disk_size > 0 && storage_.journal().status().is_on();
}

void DiskBacklog::tick() {
  if (!files_) return;
  if (is_wanted()) wanted_us_ = now_us();
  if (!is_copying_) copy_next();
  if (!can_shrink() || !jobs_.empty() || now_us() < next_shrink_us_) return;
  next_shrink_us_ = now_us() + kUsPerSecond;
  if (now_us() > wanted_us_ + kBacklogGraceUs) return remove_all();
  Job shrink;
  shrink.work = room_for(0);
  shrink.done = [](const Status& /*status*/) {};
  submit(std::move(shrink));
}

void DiskBacklog::remove_all() {
  if (!can_shrink() || std::exchange(is_removing_, true)) return;
  paused_until_us_ = now_us() + kBacklogFullPauseUs;
  submit({.work = [](Files& files) { return files.clear(); },
          .done = [this](const Status& /*status*/) { is_removing_ = false; }});
}

void DiskBacklog::erase_before(uint64_t offset) {
  if (!can_shrink() || jobs_.size() >= kJobsMax) return;
  submit({.work = [offset](Files& files) { return files.remove_before(offset); },
          .done = [](const Status& /*status*/) {}});
}

// The reserve has room for a snapshot and a full sync, and exceeds that of the retained files.
std::function<Status(DiskBacklog::Files&)> DiskBacklog::room_for(uint64_t bytes) const {
  return [&disk = runtime_.env().disk, directory = storage_.durability().directory()->path(),
          reserve = 2 * storage_.durability().retention().wanted_free_bytes(),
          setting = runtime_.values().repl_backlog_disk_size, bytes](Files& files) -> Status {
    const Result<uint64_t> free = disk.free_bytes(directory);
    if (!free) return free.error();
    const uint64_t space = std::min<uint64_t>(*free, INT64_MAX) + files.disk_bytes();
    const uint64_t available = space - std::min(space, reserve);
    const uint64_t limit = std::min<uint64_t>(setting, available);
    files.size_files_for(limit);
    if (Status shrunk = files.shrink_to(limit - std::min(limit, bytes)); !shrunk) return shrunk;
    return available > bytes ? ok() : Status(Error{Errc::no_space, "the disk is almost full"});
  };
}

// --- copying -------------------------------------------------------------------------------------

void DiskBacklog::copy_next() {
  is_copying_ = is_wanted() && now_us() >= paused_until_us_ && !runtime_.is_stopping();
  if (is_copying_) copy_from(extent_.id, extent_.end);
}

void DiskBacklog::copy_after(uint64_t delay_us) {
  static_cast<void>(runtime_.env().timers.schedule(delay_us, [self = self_.ref()] {
    if (DiskBacklog* const backlog = self.get()) backlog->copy_next();
  }));
}

void DiskBacklog::copy_from(const std::string& id, uint64_t offset) {
  const bool continues = id == extent_.id && offset == extent_.end;
  journal_.await({.action = JournalRequest::Action::read,
                  .id = id,
                  .offset = offset,
                  .bytes_max = std::max(kBacklogCopyBytesMin, storage_.limits().journal_lag / 2),
                  .floor = has_failed_ ? std::nullopt : std::optional(offset)},
                 [this, self = self_.ref(), offset, continues](JournalAnswer&& answer) {
                   if (self.get() == nullptr) return;
                   const store::JournalStatus& journal = answer.status;
                   if (answer.is_done()) return store(offset, continues, std::move(answer));
                   if (!journal.is_on()) return copy_after(kBacklogGatherUs);
                   // The files start over. Under load, the oldest bytes may be gone before they are
                   // read.
                   copy_from(journal.header.id, continues ? journal.first : journal.end);
                 });
}

void DiskBacklog::store(uint64_t offset, bool continues, JournalAnswer answer) {
  if (!is_wanted() || now_us() < paused_until_us_) return copy_after(kBacklogGatherUs);
  // Writers may be waiting, because the owner has counted their bytes from the previous read on.
  const uint64_t previous = std::exchange(last_read_, offset);
  const bool is_behind =
      answer.status.end >= (continues ? std::min(previous, offset) : offset) + kBacklogCopyBytesMin;
  auto make_room = room_for(answer.bytes.size());
  submit({.work =
              [make_room = std::move(make_room), answer = std::move(answer), offset, continues,
               time_ms = runtime_.now_ms()](Files& files) {
                const std::string& id = answer.status.header.id;
                Status done = make_room(files);
                if (done && (!continues || files.id().empty())) done = files.clear();
                if (done && files.id() != id) done = files.start(id, offset);
                return done ? files.append(answer.bytes, time_ms) : done;
              },
          .done =
              [this, is_behind](const Status& status) {
                has_failed_ = !status;
                if (status) return copy_after(is_behind ? 0 : kBacklogGatherUs);
                const bool is_full = status.error().code == Errc::no_space;
                if (is_full) remove_all();
                copy_after(is_full ? kBacklogFullPauseUs : kUsPerSecond);
              }});
}

// --- serving -------------------------------------------------------------------------------------

void DiskBacklog::read_here(const Query& query, Served served) {
  const bool is_stuck = !jobs_.empty() && now_us() > job_began_us_ + kUsPerSecond;
  if (!files_ || jobs_.size() >= kJobsMax || (is_stuck && !other_replicas().empty()))
    return served({});
  const auto bytes = std::make_shared<std::string>();
  // used_memory counts this thread's allocations, so the job must not allocate what is freed here.
  bytes->reserve(query.bytes_max);
  const auto read = [query, bytes](Files& files) {
    const uint64_t end = std::min(files.end(), query.journal.end);
    if (query.offset < files.begin() || query.offset >= end) return ok();
    if (!query.journal.continues(files.id(), end) &&
        !QUORIS_PLANTED("server: the disk backlog serves files of another history")) {
      return ok();
    }
    const uint64_t wanted = std::min<uint64_t>(end - query.offset, query.bytes_max);
    Status done = ok();
    while (done && bytes->size() < wanted) {
      done =
          files.read(query.offset + bytes->size(), [&](std::string_view part, int64_t /*time_ms*/) {
            *bytes += part.substr(0, wanted - bytes->size());
          });
    }
    return done;
  };
  submit({.work = read, .done = [bytes, served = std::move(served)](const Status& /*status*/) {
            served(std::move(*bytes));
          }});
}

// The last one is asked first.
std::vector<NodeNumber> DiskBacklog::other_replicas() const {
  if (queries_ == nullptr || runtime_.cluster()->map().partitions.empty()) return {};
  const topology::Partition& partition = runtime_.cluster()->map().partitions.front();
  std::vector<NodeNumber> nodes = queries_->serving_nodes();
  std::erase_if(nodes, [&](NodeNumber node) {
    return node == runtime_.cluster()->number() ||
           std::ranges::count(partition.replicas, node) == 0;
  });
  const auto last = std::ranges::find(nodes, last_server_);
  if (last != nodes.end()) std::swap(*last, nodes.back());
  return nodes;
}

void DiskBacklog::read_elsewhere(const Query& query, std::vector<NodeNumber> nodes, Served served) {
  if (nodes.empty()) return served({});
  const NodeNumber node = nodes.back();
  nodes.pop_back();
  queries_->ask(
      member::Notification::Kind::backlog_read, encode_fields(query), {node},
      [this, self = self_.ref(), query, nodes = std::move(nodes),
       served = std::move(served)](const std::vector<std::string>& answers) {
        if (self.get() == nullptr) return;
        BacklogAnswer answer;
        if (answers.empty() || !FieldReader(answers.front()).get(answer) || answer.bytes.empty())
          return read_elsewhere(query, nodes, served);
        last_server_ = answer.from;
        served(std::move(answer.bytes));
      });
}

void DiskBacklog::answer(const member::Notification& query) {
  Query wanted;
  if (queries_ == nullptr || !FieldReader(query.subject).get(wanted)) return;
  wanted.bytes_max = std::min(wanted.bytes_max, kBacklogRemoteBytesMax);
  read_here(wanted, [this, query](std::string bytes) {
    queries_->answer(query, encode_fields(BacklogAnswer{.from = runtime_.cluster()->number(),
                                                        .bytes = std::move(bytes)}));
  });
}

}  // namespace quoris::server
