// SimFollower: follows simulated nodes with PSYNC, as a Redis replica does, into a ReferenceStore.
//
// When it resumes, it asks for its last bytes again, and reports a problem if they have changed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/check/reference_store.h"
#include "sim/clients/asker.h"

namespace quoris::sim {

class SimFollower {
 public:
  using Commands = std::vector<std::vector<std::string>>;

  explicit SimFollower(World& world, const std::string& host = "10.9.7.1")
      : world_(world), asker_(world, host) {}

  // The listener gets each command or transaction before it runs, and no commands after a full
  // copy.
  void set_listener(std::function<void(const Commands&)> listener) {
    listener_ = std::move(listener);
  }

  // Closes the connection, and makes the next one ask for a full copy.
  void forget() {
    id_.clear();
    close();
  }

  // Gives up any connection, and sends PSYNC to the machine.
  void connect(size_t machine);
  void close();
  // Handles what has arrived. Closes a connection that has failed or is silent.
  void poll();

  [[nodiscard]] bool is_connected() const { return phase_ != Phase::closed; }

  [[nodiscard]] bool is_streaming() const { return phase_ == Phase::stream && repeated_.empty(); }

  // Null before the first full copy.
  [[nodiscard]] ReferenceStore* data() { return data_.get(); }

  [[nodiscard]] const std::string& id() const { return id_; }

  [[nodiscard]] uint64_t full_copies() const { return full_copies_; }

  // The last reply to PSYNC.
  [[nodiscard]] const std::string& answer() const { return answer_; }

  [[nodiscard]] std::vector<std::string>& problems() { return problems_; }

 private:
  enum class Phase : uint8_t { closed, answer, length, snapshot, stream };

  // Returns false if it needs more input.
  [[nodiscard]] bool step();
  void on_answer();
  void load(std::string_view snapshot);
  void on_stream(std::string_view bytes);
  void on_command(std::vector<std::string> words);
  void run(const std::vector<std::string>& words);

  World& world_;
  Asker asker_;
  std::function<void(const Commands&)> listener_;
  size_t machine_ = 0;
  HashSecret secret_;  // the source's, so that content hashes can be compared
  Phase phase_ = Phase::closed;
  std::string input_;
  uint64_t heard_us_ = 0;
  uint64_t acknowledged_us_ = 0;
  std::string answer_;
  std::string offered_id_;  // of the full copy that is arriving
  uint64_t offered_offset_ = 0;
  uint64_t snapshot_bytes_ = 0;

  std::unique_ptr<ReferenceStore> data_;
  std::string id_;
  uint64_t offset_ = 0;
  std::string tail_;                        // the last bytes before offset_
  std::string repeated_;                    // the part of tail_ that has yet to arrive again
  std::map<std::string, uint64_t> served_;  // the highest offset of each id
  resp::ReplyParser parser_;
  DbIndex db_{0};
  bool is_in_multi_ = false;
  std::vector<std::vector<std::string>> queued_;
  uint64_t full_copies_ = 0;
  std::vector<std::string> problems_;
};

}  // namespace quoris::sim
