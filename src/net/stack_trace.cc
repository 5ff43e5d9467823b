#include "net/stack_trace.h"

#include <backtrace.h>
#include <cxxabi.h>
#include <dlfcn.h>
#include <link.h>
#include <unwind.h>

#include <cstdlib>

namespace quoris::net {

namespace {

dl_phdr_info executable_headers() {
  dl_phdr_info first{};
  dl_iterate_phdr(
      [](dl_phdr_info* info, size_t /*size*/, void* out) {
        *static_cast<dl_phdr_info*>(out) = *info;
        return 1;
      },
      &first);
  return first;
}

const uint8_t* bytes_at(uintptr_t address) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader and the unwinder give integers
  return reinterpret_cast<const uint8_t*>(address);
}

void ignore_error(void* /*data*/, const char* /*message*/, int /*error*/) {}

// Resolves one address by the line tables, or else by the symbol table.
struct FrameLookup {
  const std::function<void(const StackFrame&)>& visit;
  StackFrame frame;
  bool is_visited = false;

  void visit_as(const char* symbol) {
    const DemangledName name(symbol != nullptr ? symbol : "?");
    frame.function = name.text();
    visit(frame);
    is_visited = true;
  }

  static int on_line(void* data, uintptr_t /*pc*/, const char* file, int line, const char* symbol) {
    if (file == nullptr || symbol == nullptr) return 0;
    auto& self = *static_cast<FrameLookup*>(data);
    self.frame.file = file;
    self.frame.line = line;
    self.visit_as(symbol);
    return 0;
  }

  static void on_symbol(void* data, uintptr_t /*pc*/, const char* symbol, uintptr_t /*start*/,
                        uintptr_t /*size*/) {
    static_cast<FrameLookup*>(data)->visit_as(symbol);
  }
};

}  // namespace

std::span<const uint8_t> build_id() {
  const dl_phdr_info executable = executable_headers();
  const auto padded = [](size_t size) { return (size + 3) / 4 * 4; };
  for (const auto& segment : std::span(executable.dlpi_phdr, executable.dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    const uint8_t* at = bytes_at(executable.dlpi_addr + segment.p_vaddr);
    const uint8_t* const end = at + segment.p_memsz;
    while (at + sizeof(ElfW(Nhdr)) <= end) {
      const auto* const note = reinterpret_cast<const ElfW(Nhdr)*>(at);
      const uint8_t* const content = at + sizeof *note + padded(note->n_namesz);
      if (note->n_type == NT_GNU_BUILD_ID) return {content, note->n_descsz};
      at = content + padded(note->n_descsz);
    }
  }
  return {};
}

DemangledName::DemangledName(const char* symbol)
    : symbol_(symbol), owned_(abi::__cxa_demangle(symbol, nullptr, nullptr, nullptr)) {}

DemangledName::~DemangledName() { std::free(owned_); }

StackTrace StackTrace::capture() {
  StackTrace trace;
  trace.load_address_ = executable_headers().dlpi_addr;
  // libbacktrace's own walk needs memory for its state, and doesn't mark the interrupted frame.
  _Unwind_Backtrace(
      [](_Unwind_Context* context, void* data) {
        auto& self = *static_cast<StackTrace*>(data);
        int is_interrupted = 0;
        const uintptr_t pc = _Unwind_GetIPInfo(context, &is_interrupted);
        if (pc == 0) return _URC_END_OF_STACK;
        if (is_interrupted != 0) self.size_ = 0;
        // A return address lies behind its call, possibly in the next line.
        self.addresses_[self.size_++] = pc - (is_interrupted != 0 ? 0 : 1) - self.load_address_;
        return self.size_ < kDepthMax ? _URC_NO_REASON : _URC_END_OF_STACK;
      },
      &trace);
  return trace;
}

void StackTrace::symbolise(const std::function<void(const StackFrame&)>& visit) const {
  backtrace_state* const state = backtrace_create_state(nullptr, 0, &ignore_error, nullptr);
  if (state == nullptr) return;
  for (size_t depth = 0; depth < size_; ++depth) {
    const uintptr_t pc = load_address_ + addresses_[depth];
    FrameLookup lookup{.visit = visit, .frame = {.depth = depth, .address = addresses_[depth]}};
    if (Dl_info object{}; dladdr(bytes_at(pc), &object) != 0) lookup.frame.file = object.dli_fname;
    backtrace_pcinfo(state, pc, &FrameLookup::on_line, &ignore_error, &lookup);
    if (lookup.is_visited) continue;
    backtrace_syminfo(state, pc, &FrameLookup::on_symbol, &ignore_error, &lookup);
    if (!lookup.is_visited) lookup.visit_as(nullptr);
  }
}

}  // namespace quoris::net
