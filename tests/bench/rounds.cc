// A load of rounds: each connection sends the same text in one write, waits for all of its replies,
// and begins again. What redis-benchmark can't do: several different commands in one write.
//
// `quoris_rounds [-r <rounds a second>] <port>[,<port>...] <connections> <seconds> <replies per
// round> <text>...`: each text is RESP or inline commands, with \r\n written as such; connection i
// uses text and port i modulo their number. `__key__` becomes a random number of six digits in each
// round. With -r the connections take turns to begin a round in time, and one that is late catches
// up: what it waited for counts in its latency. A text `@<file>` names a file with one command per
// line; each round then consists of <replies per round> random lines. With `%<file>`, a round is
// one random line. A text `&<round>|<round>...` lists rounds to draw from. Each of these has steps
// `<replies> <commands>` with tabs between them, and a step is sent when the last one is answered.
//
// Prints "rounds seconds p50 p99 errors", latencies in microseconds, after the seconds or at
// SIGTERM, and ends with 1 if a reply was an error. Replies have to be of one line each, or bulk
// strings.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <fstream>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::string_view kKey = "__key__";
constexpr uint64_t kKeys = 100'000;
constexpr uint64_t kTimer = UINT64_MAX;  // among the numbers of connections

volatile std::sig_atomic_t is_asked_to_end = 0;

struct Step {
  size_t replies = 0;
  std::string pattern;
};

struct Text {
  std::string pattern;
  std::vector<std::string> commands;  // if not empty, a round draws from these instead
  bool has_whole_rounds = false;      // each of them is a round
  std::vector<std::vector<Step>> stepped_rounds = {};  // if not empty, a round is one of these
};

struct Connection {
  int socket = -1;
  const Text* text = nullptr;
  std::string received;
  size_t replies = 0;
  size_t expected = 0;
  std::span<const Step> later_steps;
  bool is_busy = false;
  Clock::time_point began;
  std::deque<Clock::time_point> late;  // rounds that should have begun since
};

// Parses `text` from its begin; the number is 0 for what is none.
uint64_t number_of(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

int connect_to(uint16_t port) {
  const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0) {
    std::perror("connect");
    std::exit(2);
  }
  const int on = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  return socket;
}

class Load {
 public:
  Load(const std::vector<uint16_t>& ports, size_t connections, size_t replies,
       const std::vector<Text>& texts)
      : replies_(replies), epoll_(epoll_create1(0)), connections_(connections) {
    for (size_t i = 0; i < connections; ++i) {
      connections_[i].socket = connect_to(ports[i % ports.size()]);
      connections_[i].text = &texts[i % texts.size()];
      epoll_event event{.events = EPOLLIN, .data = {.u64 = i}};
      epoll_ctl(epoll_, EPOLL_CTL_ADD, connections_[i].socket, &event);
    }
  }

  // `rate`: rounds a second of all connections; 0: as many as there can be.
  void run(double seconds, uint64_t rate) {
    const auto began = Clock::now();
    if (rate > 0) {
      start_timer(rate);
    } else {
      for (Connection& connection : connections_) begin(connection, Clock::now());
    }
    std::array<epoll_event, 64> events{};
    while (elapsed(began) < seconds && is_asked_to_end == 0) {
      const int ready = epoll_wait(epoll_, events.data(), events.size(), 1000);
      for (int i = 0; i < ready; ++i) {
        const uint64_t which = events[static_cast<size_t>(i)].data.u64;
        if (which == kTimer) {
          begin_due();
        } else {
          read(connections_[which]);
        }
      }
    }
    seconds_ = elapsed(began);
  }

  void print() {
    std::ranges::sort(latencies_us_);
    const auto at = [this](size_t percent) {
      return latencies_us_.empty() ? 0 : latencies_us_[latencies_us_.size() * percent / 100];
    };
    std::printf("%zu %.3f %u %u %zu\n", latencies_us_.size(), seconds_, at(50), at(99), errors_);
  }

  [[nodiscard]] bool has_failed() const { return errors_ > 0; }

 private:
  static double elapsed(Clock::time_point since) {
    return std::chrono::duration<double>(Clock::now() - since).count();
  }

  void start_timer(uint64_t rate) {
    timer_ = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK);
    const timespec every{.tv_sec = rate == 1 ? 1 : 0,
                         .tv_nsec = static_cast<long>(1'000'000'000 / rate % 1'000'000'000)};
    const itimerspec times{.it_interval = every, .it_value = every};
    timerfd_settime(timer_, 0, &times, nullptr);
    epoll_event event{.events = EPOLLIN, .data = {.u64 = kTimer}};
    epoll_ctl(epoll_, EPOLL_CTL_ADD, timer_, &event);
  }

  void begin_due() {
    uint64_t count = 0;
    if (::read(timer_, &count, sizeof(count)) != sizeof(count)) return;
    for (; count > 0; --count) {
      Connection& connection = connections_[next_++ % connections_.size()];
      if (connection.is_busy) {
        connection.late.push_back(Clock::now());
      } else {
        begin(connection, Clock::now());
      }
    }
  }

  // `due`: when the round should have begun.
  void begin(Connection& connection, Clock::time_point due) {
    connection.began = due;
    connection.is_busy = true;
    if (const auto& rounds = connection.text->stepped_rounds; !rounds.empty()) {
      connection.later_steps = rounds[random_() % rounds.size()];
      return send_step(connection);
    }
    std::string text = with_keys(connection.text->pattern);
    const std::vector<std::string>& commands = connection.text->commands;
    const size_t lines = connection.text->has_whole_rounds ? 1 : replies_;
    for (size_t i = 0; i < lines && !commands.empty(); ++i) {
      text += commands[random_() % commands.size()];
    }
    send(connection, text, replies_);
  }

  void send_step(Connection& connection) {
    const Step& step = connection.later_steps.front();
    connection.later_steps = connection.later_steps.subspan(1);
    send(connection, with_keys(step.pattern), step.replies);
  }

  std::string with_keys(std::string text) {
    for (size_t at = text.find(kKey); at != std::string::npos; at = text.find(kKey, at)) {
      text.replace(at, kKey.size(), std::to_string(kKeys + random_() % kKeys));
    }
    return text;
  }

  static void send(Connection& connection, std::string_view text, size_t replies) {
    connection.replies = 0;
    connection.expected = replies;
    for (std::string_view rest = text; !rest.empty();) {
      const ssize_t sent = ::send(connection.socket, rest.data(), rest.size(), MSG_NOSIGNAL);
      if (sent <= 0) fail("the server has closed the connection");
      rest.remove_prefix(static_cast<size_t>(sent));
    }
  }

  void read(Connection& connection) {
    const ssize_t size = recv(connection.socket, input_.data(), input_.size(), 0);
    if (size <= 0) fail("the server has closed the connection");
    connection.received.append(input_.data(), static_cast<size_t>(size));
    count(connection);
    if (connection.replies < connection.expected) return;
    if (!connection.later_steps.empty()) return send_step(connection);
    const double took = elapsed(connection.began);
    latencies_us_.push_back(static_cast<uint32_t>(took * 1e6));
    connection.is_busy = false;
    if (timer_ == -1) return begin(connection, Clock::now());
    if (connection.late.empty()) return;
    const Clock::time_point due = connection.late.front();
    connection.late.pop_front();
    begin(connection, due);
  }

  // Whole replies leave what was received.
  void count(Connection& connection) {
    std::string_view rest = connection.received;
    while (true) {
      size_t end = rest.find("\r\n");
      if (end == std::string_view::npos) break;
      end += 2;
      if (rest[0] == '-' && ++errors_ == 1) {
        std::fprintf(stderr, "%.*s", static_cast<int>(end), rest.data());
      }
      if (rest[0] == '$' && rest[1] != '-') end += number_of(rest.substr(1)) + 2;
      if (end > rest.size()) break;
      rest.remove_prefix(end);
      ++connection.replies;
    }
    connection.received.erase(0, connection.received.size() - rest.size());
  }

  [[noreturn]] static void fail(const char* why) {
    std::fprintf(stderr, "%s\n", why);
    std::exit(2);
  }

  size_t replies_;
  int epoll_;
  std::vector<Connection> connections_;
  std::vector<uint32_t> latencies_us_;
  std::array<char, 65536> input_{};
  std::mt19937_64 random_{1};
  double seconds_ = 0;
  size_t errors_ = 0;
  int timer_ = -1;   // -1: each connection begins its next round at once
  size_t next_ = 0;  // connection, in turn
};

std::string unescaped(std::string_view text) {
  std::string bytes(text);
  for (size_t at = bytes.find("\\r\\n"); at != std::string::npos; at = bytes.find("\\r\\n", at)) {
    bytes.replace(at, 4, "\r\n");
  }
  return bytes;
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  while (true) {
    const size_t end = text.find(separator);
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) return parts;
    text.remove_prefix(end + 1);
  }
}

Text stepped_text_of(std::string_view rounds) {
  Text text;
  for (const std::string_view round : split(rounds, '|')) {
    std::vector<Step>& steps = text.stepped_rounds.emplace_back();
    for (const std::string_view step : split(round, '\t')) {
      steps.push_back({number_of(step), unescaped(step.substr(step.find(' ') + 1))});
    }
  }
  return text;
}

Text text_of(std::string_view word) {
  if (word.starts_with('&')) return stepped_text_of(word.substr(1));
  if (word.find_first_of("@%") != 0) return {.pattern = unescaped(word), .commands = {}};
  Text text;
  text.has_whole_rounds = word.starts_with('%');
  std::ifstream file{std::string(word.substr(1))};
  for (std::string line; std::getline(file, line);) text.commands.push_back(unescaped(line));
  if (text.commands.empty()) {
    std::fprintf(stderr, "no commands in %s\n", std::string(word.substr(1)).c_str());
    std::exit(2);
  }
  return text;
}

std::vector<uint16_t> ports_of(std::string_view text) {
  std::vector<uint16_t> ports;
  for (const std::string_view port : split(text, ',')) {
    ports.push_back(static_cast<uint16_t>(number_of(port)));
  }
  return ports;
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string_view> words(argv + 1, argv + argc);
  uint64_t rate = 0;
  if (words.size() > 1 && words[0] == "-r") {
    rate = number_of(words[1]);
    words.erase(words.begin(), words.begin() + 2);
  }
  if (words.size() < 5) {
    std::fprintf(stderr,
                 "usage: %s [-r <rounds a second>] <port>[,<port>...] <connections> <seconds> "
                 "<replies per round> <text>...\n",
                 argv[0]);
    return 2;
  }
  std::signal(SIGTERM, [](int) { is_asked_to_end = 1; });
  std::vector<Text> texts;
  for (size_t i = 4; i < words.size(); ++i) texts.push_back(text_of(words[i]));
  Load load(ports_of(words[0]), number_of(words[1]), number_of(words[3]), texts);
  load.run(std::strtod(std::string(words[2]).c_str(), nullptr), rate);
  load.print();
  return load.has_failed() ? 1 : 0;
}
