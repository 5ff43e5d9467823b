#include "search/results/row_folder.h"

#include "search/work.h"

namespace quoris::search {

RowFolder::RowFolder(const RequestPlan& plan, HashSecret secret, RowContext& context)
    : plan_(plan),
      step_(std::get<GroupStep>(plan.steps[*plan.folded_step])),
      context_(context),
      numbers_(secret, context.memory),
      charge_(context.memory),
      row_(plan.width) {}

void RowFolder::add(std::string_view sort_key, const CellRow& inputs) {
  const Outcome outcome = evaluate(inputs);
  if (outcome == Outcome::filtered || context_.error) return;
  // The merge meets the first error again, if its document lasts. It can also pause in a slow row.
  key_.assign(1, static_cast<char>(outcome));
  if (outcome == Outcome::too_slow) key_ += sort_key;
  for (size_t i = 0; outcome == Outcome::passed && i < step_.keys.size(); ++i) {
    const Cell& cell = row_[step_.keys[i]];
    if (!context_.check_memory(charge_.ask(2 * cell.bytes.size()))) return;
    append_cell(key_, cell);
  }
  const size_t number = numbers_.number(key_, context_);
  if (context_.error) return;
  const size_t reducers = step_.reducers.size();
  size_t growth = 0;
  if (number == groups_.size()) {
    growth = 2 * (sizeof(Group) + reducers * sizeof(Subtotal));
    subtotals_.resize(subtotals_.size() + reducers);
    keep_first(groups_.emplace_back(), sort_key, inputs);
  } else {
    groups_[number].has_many_rows = true;
    if (sort_key < groups_[number].sort_key) keep_first(groups_[number], sort_key, inputs);
  }
  for (size_t i = 0; outcome == Outcome::passed && i < reducers; ++i) {
    Subtotal& subtotal = subtotals_[number * reducers + i];
    const size_t before = subtotal.memory();
    subtotal.add(step_.reducers[i], row_, context_);
    growth += subtotal.memory() - before;
  }
  context_.steps += reducers;
  if (growth > 0) context_.check_memory(charge_.add(growth));
}

RowFolder::Outcome RowFolder::evaluate(const CellRow& inputs) {
  for (size_t i = 0; i < inputs.size(); ++i) {
    Cell& cell = row_[plan_.inputs[i].column] = inputs[i];
    cell.number += 0.0;  // the merge gets packed cells, which have no negative zero
  }
  for (size_t i = 0; i < *plan_.folded_step; ++i) {
    if (context_.steps > kStepsPerMs) return Outcome::too_slow;
    const auto& step = std::get<ExpressionStep>(plan_.steps[i]);
    const Cell value = evaluate_expression(step.expression, row_, stack_, context_);
    if (context_.error) {
      if (context_.error->code != Errc::no_space) context_.error.reset();
      return Outcome::failed;
    }
    if (step.column) row_[*step.column] = value;
    if (!step.column && !value.is_true()) return Outcome::filtered;
  }
  return context_.steps > kStepsPerMs ? Outcome::too_slow : Outcome::passed;
}

void RowFolder::keep_first(Group& group, std::string_view sort_key, const CellRow& inputs) {
  size_t size = 0;
  for (const Cell& cell : inputs) size += packed_cell_size(cell);
  context_.touch(sort_key.size() + size);
  if (!context_.check_memory(charge_.add(sort_key.size() + size))) return;
  group.sort_key = sort_key;
  group.inputs.resize(size);
  char* out = group.inputs.data();
  for (const Cell& cell : inputs) out = pack_cell(out, cell);
}

bool RowFolder::is_full() const {
  constexpr size_t kBytesMax = 1 << 20;
  return charge_.bytes() >= kBytesMax;
}

std::vector<std::string> RowFolder::records() {
  constexpr size_t kStepsPerRecord = 10;
  const size_t reducers = step_.reducers.size();
  RowArena arena(context_.memory);
  CellRow cells;
  std::string encoded;
  for (size_t number = 0; number < groups_.size(); ++number) {
    const Group& group = groups_[number];
    unpack_row(group.inputs, cells);
    encoded.clear();
    for (size_t i = 0; group.has_many_rows && i < reducers; ++i) {
      subtotals_[number * reducers + i].encode(step_.reducers[i], encoded);
    }
    if (!encoded.empty()) cells.push_back(Cell::of(encoded));
    const size_t size = add_record(arena, group.sort_key, cells).size();
    if (!context_.check_memory(size > 0)) break;
    context_.touch(size);
    context_.steps += kStepsPerRecord;
  }
  std::vector<std::string> blocks = arena.take_blocks();
  for (std::string& block : blocks) block.shrink_to_fit();
  return blocks;
}

}  // namespace quoris::search
