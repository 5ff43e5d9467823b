"""Prints the results: a line for each row, then the exceptions, the failures and the means."""

import statistics

from command_costs import rules

# Each column of ratios: its title, the side, and the side that it is divided by.
COMPARISONS = [("node/Redis", "node", "redis"), ("cluster/Redis", "cluster", "redis"),
               ("node/previous", "node", "previous node"),
               ("cluster/prev.", "cluster", "previous cluster")]


def pair(costs, digits):
    return " ".join(f"{cost:7.{digits}f}" for cost in costs) if costs else f"{'-':>7} {'-':>7}"


class Report:
    def __init__(self, sides):
        self.shape = next(shape for shape in rules.LIMITS if shape in sides)
        self.has_redis = "redis" in sides
        self.comparisons = [each for each in COMPARISONS if set(each[1:]) <= set(sides)]

    def heading(self, title):
        columns = [f"{self.shape}, us", *(name for name, _, _ in self.comparisons)]
        print(f"\n{title}\n" + " ".join(f"{column:>15}" for column in columns), flush=True)

    def line(self, row, measurements):
        costs = rules.medians(measurements)
        cells = [pair(costs[self.shape], 1)]
        cells += [pair(reference in costs and rules.ratios(costs[side], costs[reference]), 2)
                  for _, side, reference in self.comparisons]
        faults = ", ".join(sorted(rules.lasting_faults(row, measurements)))
        print(*cells, f" {row}" + (f"  <- {faults}" if faults else ""), flush=True)

    def summary(self, results, failed):
        excused = [row for row in results if rules.is_excused(row, results[row])]
        accepted = [row for row in results if row.ceilings and row not in failed]
        for title, rows in (("Expected: within the limits but for writing the result", excused),
                            ("Accepted: ceilings.txt has their limits and reasons", accepted),
                            ("Too costly in every measurement", failed)):
            if rows:
                self.heading(title)
            for row in rows:
                self.line(row, results[row])
        print(f"\n{len(failed)} of {len(results)} rows are too costly.")
        self.means([rules.medians(measurements) for measurements in results.values()])

    def means(self, all_costs):
        for title, side, reference in self.comparisons:
            found = [rules.ratios(costs[side], costs[reference])
                     for costs in all_costs if reference in costs]
            if found:
                usual, large = map(statistics.geometric_mean, zip(*found))
                print(f"Geometric mean of {title} in {len(found)} rows: "
                      f"{usual:.2f} at the usual size, {large:.2f} at the large one.")
        if not self.has_redis:
            print("Without Redis, only regressions can fail a row.")
        elif alone := sum("redis" not in costs for costs in all_costs):
            print(f"{alone} rows did not run on Redis. Only growth and regressions can fail them.")
