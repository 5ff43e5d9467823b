#include "program/sim_edge.h"

#include <fmt/format.h>

#include <csignal>
#include <memory>

#include "base/log.h"
#include "http/port.h"
#include "net/event_loop.h"
#include "net/listener.h"
#include "net/signals.h"
#include "net/uv_clock.h"
#include "net/uv_timers.h"
#include "sim/live/audience.h"
#include "sim/live/show.h"

namespace quoris::program {

namespace {

class Complaints final : public LogSink {
 public:
  explicit Complaints(const PrintLine& print) : print_(print) {}

  void write(LogLevel /*level*/, std::string_view line) override { print_(line); }

 private:
  const PrintLine& print_;
};

// Lets the loop run for so long, or until somebody stops it; 0: it doesn't sleep.
void run_for(net::EventLoop& loop, Timers& timers, uint64_t us) {
  if (us == 0) return loop.run_once();
  const TimerId timer = timers.schedule(us, [&loop] { loop.stop(); });
  loop.run();
  timers.cancel(timer);
}

}  // namespace

Status serve_simulation(const sim::SimOptions& options, const PrintLine& print,
                        const PrintLine& complain) {
  Result<std::unique_ptr<net::EventLoop>> opened = net::EventLoop::open();
  if (!opened) return opened.error();
  net::EventLoop& loop = **opened;
  net::UvClock clock;
  net::UvTimers timers(loop);
  Complaints sink(complain);
  Log log(sink);
  sim::Show show(options, {.clock = clock,
                           .serve = [&](uint64_t us) { run_for(loop, timers, us); },
                           .wake = [&loop] { loop.stop(); },
                           .print = print});
  sim::Audience audience(show);
  http::Port port(
      {.clock = clock, .timers = timers, .clients = audience, .node = audience, .facts = [] {
         return http::Port::Facts{.body_max = sim::Audience::kRequestMax, .is_protected = true};
       }});
  loop.set_turn_handler(port);
  const auto listener = net::Listener::open_tcp({.loop = loop, .acceptor = port, .log = log},
                                                {.address = "127.0.0.1", .port = options.serve});
  if (!listener) return listener.error();
  const auto signals = net::Signals::open(loop, [&show](int signal) {
    if (signal != SIGHUP) show.close();
  });
  if (!signals) return signals.error();
  print(fmt::format("open http://{}/ to start and watch the run; Ctrl-C ends it",
                    (*listener)->address()));
  show.run();
  loop.clear_turn_handler();
  return ok();
}

}  // namespace quoris::program
