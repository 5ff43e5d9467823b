#include "command/geo/geohash.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>

namespace quoris::command::geo {

namespace {

constexpr unsigned kStepsMax = 26;
constexpr double kRadian = M_PI / 180;
constexpr double kEarthRadius = 6372797.560856;  // metres
constexpr double kMapHalf = 20037726.37;         // metres from the middle of the map to its edge

// --- squares ------------------------------------------------------------------------------------

// Spreads the lower 32 bits so that a zero stands in front of each.
uint64_t spread(uint64_t bits) {
  bits &= 0xFFFFFFFF;
  bits = (bits | bits << 16) & 0x0000FFFF0000FFFF;
  bits = (bits | bits << 8) & 0x00FF00FF00FF00FF;
  bits = (bits | bits << 4) & 0x0F0F0F0F0F0F0F0F;
  bits = (bits | bits << 2) & 0x3333333333333333;
  return (bits | bits << 1) & 0x5555555555555555;
}

uint64_t gather(uint64_t bits) {
  bits &= 0x5555555555555555;
  bits = (bits | bits >> 1) & 0x3333333333333333;
  bits = (bits | bits >> 2) & 0x0F0F0F0F0F0F0F0F;
  bits = (bits | bits >> 4) & 0x00FF00FF00FF00FF;
  bits = (bits | bits >> 8) & 0x0000FFFF0000FFFF;
  return (bits | bits >> 16) & 0xFFFFFFFF;
}

// One of 2^steps by 2^steps squares of the map, counted from its south-western corner.
struct Square {
  uint64_t column = 0;
  uint64_t row = 0;
  unsigned steps = kStepsMax;

  bool operator==(const Square&) const = default;

  [[nodiscard]] uint64_t bits() const { return spread(row) | spread(column) << 1; }

  [[nodiscard]] Edges edges() const {
    const auto count = static_cast<double>(uint64_t{1} << steps);
    const auto at = [count](uint64_t index, double half) {
      return -half + static_cast<double>(index) / count * (half - -half);
    };
    return {.west = at(column, kLongitudeMax),
            .south = at(row, kLatitudeMax),
            .east = at(column + 1, kLongitudeMax),
            .north = at(row + 1, kLatitudeMax)};
  }

  // A neighbour; behind the edge of the map the other side goes on. A place on the eastern or
  // northern edge lies in a square behind it, as in Redis.
  [[nodiscard]] Square moved(int columns, int rows) const {
    const uint64_t last = (uint64_t{1} << steps) - 1;
    Square other = *this;
    if (columns != 0) other.column = (column + static_cast<uint64_t>(columns)) & last;
    if (rows != 0) other.row = (row + static_cast<uint64_t>(rows)) & last;
    return other;
  }

  [[nodiscard]] ScoreRange scores() const {
    const unsigned unused = 2 * (kStepsMax - steps);
    return {.first = static_cast<double>(bits() << unused),
            .end = static_cast<double>((bits() + 1) << unused)};
  }
};

Square square_at(const Place& place, unsigned steps, double latitude_max) {
  const auto index = [steps](double value, double half) {
    const double part = (value - -half) / (half - -half);
    return static_cast<uint64_t>(part * static_cast<double>(uint64_t{1} << steps));
  };
  return {.column = index(place.longitude, kLongitudeMax),
          .row = index(place.latitude, latitude_max),
          .steps = steps};
}

// --- what covers a shape ------------------------------------------------------------------------

// Into how many steps the map is cut so that a square and its neighbours hold a circle.
unsigned steps_for(double radius, double latitude) {
  if (radius == 0) return kStepsMax;
  int steps = 1;
  while (radius < kMapHalf) {
    radius *= 2;
    ++steps;
  }
  steps -= 2;
  // Squares are narrower towards the poles.
  if (std::abs(latitude) > 66) --steps;
  if (std::abs(latitude) > 80) --steps;
  return static_cast<unsigned>(std::clamp(steps, 1, static_cast<int>(kStepsMax)));
}

Edges edges_of(const Shape& shape) {
  const double half_height = shape.is_box ? shape.height / 2 : shape.radius;
  const double half_width = shape.is_box ? shape.width / 2 : shape.radius;
  const Place& centre = shape.centre;
  const double rows = degrees(half_height / kEarthRadius);
  // The side that is nearer to a pole spans more degrees.
  const double widest = centre.latitude < 0 ? centre.latitude - rows : centre.latitude + rows;
  const double columns = degrees(half_width / kEarthRadius / std::cos(radians(widest)));
  return {.west = centre.longitude - columns,
          .south = centre.latitude - rows,
          .east = centre.longitude + columns,
          .north = centre.latitude + rows};
}

// Whether the neighbours of a square reach as far as the shape.
bool covers(const Square& square, const Edges& shape) {
  return square.moved(0, 1).edges().north >= shape.north &&
         square.moved(0, -1).edges().south <= shape.south &&
         square.moved(1, 0).edges().east >= shape.east &&
         square.moved(-1, 0).edges().west <= shape.west;
}

// The square of a place, or the nearest one if the place is on or beyond the edge of the map.
Square square_on_map(const Place& place, unsigned steps) {
  const Place clamped = {.longitude = std::clamp(place.longitude, -kLongitudeMax, kLongitudeMax),
                         .latitude = std::clamp(place.latitude, -kLatitudeMax, kLatitudeMax)};
  const Square square = square_at(clamped, steps, kLatitudeMax);
  const uint64_t last = (uint64_t{1} << steps) - 1;
  return {
      .column = std::min(square.column, last), .row = std::min(square.row, last), .steps = steps};
}

// Whether a square and its neighbours contain the box, without wrapping around the map.
bool spans(const Square& middle, const Edges& box) {
  const Square low = square_on_map({box.west, box.south}, middle.steps);
  const Square high = square_on_map({box.east, box.north}, middle.steps);
  return low.column + 1 >= middle.column && high.column <= middle.column + 1 &&
         low.row + 1 >= middle.row && high.row <= middle.row + 1;
}

// The scores of a square and of its neighbours.
std::vector<ScoreRange> neighbourhood(const Square& middle, const Edges& wanted) {
  // Neighbours on a side that the shape doesn't reach are left out.
  const Edges edges = middle.edges();
  const bool few = middle.steps >= 2;
  const bool no_south = few && edges.south < wanted.south;
  const bool no_north = few && edges.north > wanted.north;
  const bool no_west = few && edges.west < wanted.west;
  const bool no_east = few && edges.east > wanted.east;
  constexpr std::array<std::array<int, 2>, 9> kOrder = {
      {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}};
  std::vector<ScoreRange> ranges;
  std::optional<Square> last;
  for (const auto& [columns, rows] : kOrder) {
    if ((rows < 0 && no_south) || (rows > 0 && no_north)) continue;
    if ((columns < 0 && no_west) || (columns > 0 && no_east)) continue;
    const Square square = middle.moved(columns, rows);
    if (last == square) continue;  // a map of few squares has the same one on both sides
    ranges.push_back(square.scores());
    if (columns != 0 || rows != 0) last = square;
  }
  return ranges;
}

}  // namespace

double radians(double degrees) { return degrees * kRadian; }

double degrees(double radians) { return radians / kRadian; }

double score_of(const Place& place) {
  return static_cast<double>(square_at(place, kStepsMax, kLatitudeMax).bits());
}

Place place_of(double score) {
  // A set that was not made by GEOADD may have any score.
  const bool is_place = score >= 0 && score < 0x1p63;
  const uint64_t bits = is_place ? static_cast<uint64_t>(score) : 0;
  const Edges edges = Square{.column = gather(bits >> 1), .row = gather(bits)}.edges();
  return {.longitude = std::clamp((edges.west + edges.east) / 2, -kLongitudeMax, kLongitudeMax),
          .latitude = std::clamp((edges.south + edges.north) / 2, -kLatitudeMax, kLatitudeMax)};
}

std::string text_of(const Place& place) {
  constexpr std::string_view kLetters = "0123456789bcdefghjkmnpqrstuvwxyz";
  constexpr double kPole = 90;
  const uint64_t bits = square_at(place, kStepsMax, kPole).bits();
  std::string text;
  // 52 bits make ten letters, and the eleventh stands for itself.
  for (unsigned i = 1; i <= 10; ++i) text += kLetters[bits >> (52 - 5 * i) & 0x1F];
  return text + kLetters[0];
}

double distance(const Place& a, const Place& b) {
  const double rows = std::sin((radians(b.latitude) - radians(a.latitude)) / 2);
  const double columns = std::sin((radians(b.longitude) - radians(a.longitude)) / 2);
  const double chord = rows * rows + std::cos(radians(a.latitude)) * std::cos(radians(b.latitude)) *
                                         columns * columns;
  return 2.0 * kEarthRadius * std::asin(std::sqrt(chord));
}

double Shape::distance_within(const Place& place) const {
  const double rows = kEarthRadius * std::abs(radians(place.latitude) - radians(centre.latitude));
  if (is_box) {
    if (rows > height / 2) return -1;
    if (distance(place, {centre.longitude, place.latitude}) > width / 2) return -1;
    return distance(centre, place);
  }
  // No path is shorter than the one along a meridian. The margin exceeds any rounding error.
  constexpr double kMarginMetres = 1;
  if (rows > radius + kMarginMetres) return -1;
  const double metres = distance(centre, place);
  return metres > radius ? -1 : metres;
}

std::vector<ScoreRange> squares_around(const Shape& shape) {
  const double radius =
      shape.is_box
          ? std::sqrt(shape.width / 2 * (shape.width / 2) + shape.height / 2 * (shape.height / 2))
          : shape.radius;
  const Edges wanted = edges_of(shape);
  unsigned steps = steps_for(radius, shape.centre.latitude);
  Square middle = square_at(shape.centre, steps, kLatitudeMax);
  if (steps > 1 && !covers(middle, wanted)) {
    middle = square_at(shape.centre, --steps, kLatitudeMax);
  }
  return neighbourhood(middle, wanted);
}

std::vector<ScoreRange> squares_over(const Edges& bounds, const Place& centre) {
  double radius = 0;
  for (const double longitude : {bounds.west, bounds.east}) {
    for (const double latitude : {bounds.south, bounds.north}) {
      radius = std::max(radius, distance(centre, {longitude, latitude}));
    }
  }
  // The size of the squares decides the order of an unsorted reply, so choose it as for a circle.
  unsigned steps = steps_for(radius, centre.latitude);
  if (steps > 1 && !covers(square_on_map(centre, steps), bounds)) --steps;
  // That size is still too small for boxes that are very wide or near a pole.
  while (steps > 1 && !spans(square_on_map(centre, steps), bounds)) --steps;
  return neighbourhood(square_on_map(centre, steps), bounds);
}

}  // namespace quoris::command::geo
