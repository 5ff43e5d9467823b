#include "command/geo/polygon.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/assert.h"

namespace quoris::command::geo {
namespace {

// The direction of the mean of the places' unit vectors.
Place spherical_mean(const std::vector<Place>& places) {
  double x = 0;
  double y = 0;
  double z = 0;
  for (const Place& place : places) {
    const double longitude = radians(place.longitude);
    const double latitude = radians(place.latitude);
    x += std::cos(latitude) * std::cos(longitude);
    y += std::cos(latitude) * std::sin(longitude);
    z += std::sin(latitude);
  }
  const auto count = static_cast<double>(places.size());
  x /= count;
  y /= count;
  z /= count;
  return {.longitude = degrees(std::atan2(y, x)),
          .latitude = degrees(std::atan2(z, std::sqrt(x * x + y * y)))};
}

}  // namespace

Polygon::Polygon(std::vector<Place> vertices) : vertices_(std::move(vertices)) {
  QUORIS_ASSERT(vertices_.size() >= kVerticesMin);
  centre_ = spherical_mean(vertices_);
  const auto by_longitude = std::ranges::minmax(vertices_, {}, &Place::longitude);
  const auto by_latitude = std::ranges::minmax(vertices_, {}, &Place::latitude);
  bounds_ = {.west = by_longitude.min.longitude,
             .south = by_latitude.min.latitude,
             .east = by_longitude.max.longitude,
             .north = by_latitude.max.latitude};
}

double Polygon::distance_within(const Place& place) const {
  return contains(place) ? distance(centre_, place) : -1;
}

// Ray casting: a ray from an inner place towards the east crosses an odd number of edges.
bool Polygon::contains(const Place& place) const {
  if (place.longitude < bounds_.west || place.longitude > bounds_.east ||
      place.latitude < bounds_.south || place.latitude > bounds_.north) {
    return false;
  }
  bool is_inside = false;
  Place previous = vertices_.back();
  for (const Place& vertex : vertices_) {
    if ((vertex.latitude > place.latitude) != (previous.latitude > place.latitude)) {
      const double width = previous.longitude - vertex.longitude;
      const double height = previous.latitude - vertex.latitude;
      const double crossing =
          vertex.longitude + width * (place.latitude - vertex.latitude) / height;
      if (place.longitude < crossing) is_inside = !is_inside;
    }
    previous = vertex;
  }
  return is_inside;
}

}  // namespace quoris::command::geo
