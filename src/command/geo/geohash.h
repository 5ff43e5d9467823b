// Places on the globe as scores of a sorted set, and which scores lie near a place.
//
// Longitude and latitude are cut in halves 26 times each; the bits that say which half it was stand
// in turn, that of the longitude first. So places that are near each other mostly share the
// beginning of their 52 bits, and a square of the map is a range of scores. All is as Redis has it,
// to the last digit. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quoris::command::geo {

inline constexpr double kLongitudeMax = 180;
inline constexpr double kLatitudeMax = 85.05112878;  // a square map ends there

struct Place {
  double longitude = 0;
  double latitude = 0;
};

// A box, in degrees.
struct Edges {
  double west = 0;
  double south = 0;
  double east = 0;
  double north = 0;
};

[[nodiscard]] double radians(double degrees);
[[nodiscard]] double degrees(double radians);

// REQUIRES: the place is on the map.
[[nodiscard]] double score_of(const Place& place);
// The middle of the smallest square that the score names.
[[nodiscard]] Place place_of(double score);

// Eleven letters, as geohash.org has them.
[[nodiscard]] std::string text_of(const Place& place);

// In metres, on a sphere.
[[nodiscard]] double distance(const Place& a, const Place& b);

// A circle or a box around a place, in metres.
struct Shape {
  Place centre;
  bool is_box = false;
  double radius = 0;
  double width = 0;
  double height = 0;

  // How far a place is from the centre; below 0: it lies outside.
  [[nodiscard]] double distance_within(const Place& place) const;
};

// Scores from `first` on and below `end`.
struct ScoreRange {
  double first = 0;
  double end = 0;
};

// Up to nine squares that cover the shape, in the order in which Redis looks at them.
[[nodiscard]] std::vector<ScoreRange> squares_around(const Shape& shape);

// Up to nine squares around `centre` that cover all of `bounds`, in the same order.
[[nodiscard]] std::vector<ScoreRange> squares_over(const Edges& bounds, const Place& centre);

}  // namespace quoris::command::geo
