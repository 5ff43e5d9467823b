// A polygon on the map, for GEOSEARCH BYPOLYGON.
//
// Edges are straight lines in longitude and latitude, so none crosses the antimeridian. The last
// vertex is joined to the first. Where edges cross each other, the even-odd rule applies. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "command/geo/geohash.h"

namespace quoris::command::geo {

class Polygon {
 public:
  static constexpr size_t kVerticesMin = 3;

  // REQUIRES: at least kVerticesMin vertices, all on the map.
  explicit Polygon(std::vector<Place> vertices);

  // The mean of the vertices on the sphere. Distances are measured from here.
  [[nodiscard]] const Place& centre() const { return centre_; }

  // The bounding box.
  [[nodiscard]] const Edges& bounds() const { return bounds_; }

  [[nodiscard]] size_t vertex_count() const { return vertices_.size(); }

  // The distance from the centre in metres, or a negative number if the place is outside.
  [[nodiscard]] double distance_within(const Place& place) const;

 private:
  [[nodiscard]] bool contains(const Place& place) const;

  std::vector<Place> vertices_;
  Place centre_;
  Edges bounds_;
};

}  // namespace quoris::command::geo
