// GEOSEARCH and its older family: members of an index within a circle, a box or a polygon.
#include <algorithm>
#include <array>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "command/geo/geo_commands.h"
#include "command/geo/polygon.h"
#include "command/valkey_errors.h"
#include "command/value_access.h"
#include "store/collections/zset/zset_value.h"

namespace quoris::command {

namespace {

// What a command of the family takes beside the options of all.
struct SearchForm {
  size_t source = 1;           // argument with the key
  size_t options = 2;          // first argument that is an option
  bool names_shape = true;     // FROMMEMBER, BYBOX and their like
  bool may_store = false;      // STORE key, STOREDIST key
  bool always_stores = false;  // at argument 1; STOREDIST stands alone
};

enum class GeoOrder : uint8_t { none, nearest, farthest };

struct GeoSearch {
  geo::Shape shape;
  std::optional<geo::Polygon> polygon;  // replaces `shape`
  double unit = 1;                      // metres
  bool has_centre = false;
  bool has_member = false;
  bool has_radius = false;
  bool has_box = false;
  bool with_distance = false;
  bool with_score = false;
  bool with_place = false;
  bool any = false;
  bool stores_distance = false;
  GeoOrder order = GeoOrder::none;
  size_t count = 0;   // 0: all
  size_t target = 0;  // argument with the key to store under; 0: none
};

struct Found {
  std::string member;
  double score = 0;
  double distance = 0;  // metres
  geo::Place place;
};

// Reads the arguments of a search. After a false the error is error().
class SearchReader {
 public:
  SearchReader(const DataContext& context, const SearchForm& form, const store::Entry* entry)
      : context_(context), form_(form), entry_(entry), at_(form.options) {
    if (form.always_stores) search_.target = 1;
  }

  // The shape of the older commands stands in front of the options: its radius and unit.
  [[nodiscard]] bool centre_is(std::string_view longitude, std::string_view latitude) {
    return take(place_argument(longitude, latitude), search_.shape.centre);
  }

  [[nodiscard]] bool centre_is(std::string_view member) {
    search_.has_member = true;
    if (entry_ == nullptr)
      return true;  // nothing will be found; the options still have to be right
    const auto score = store::ZsetView(*entry_).score(member);
    if (!score) return fail(errors::kNoSuchGeoMember);
    search_.shape.centre = geo::place_of(*score);
    return true;
  }

  [[nodiscard]] bool radius_is(std::string_view radius, std::string_view unit) {
    const auto value = parse_double(radius);
    if (!value) return fail(errors::kRadiusNotNumber);
    if (*value < 0) return fail(errors::kRadiusNegative);
    if (!take(metres_of_unit(unit), search_.unit)) return false;
    search_.shape.radius = *value * search_.unit;
    return true;
  }

  [[nodiscard]] bool read_options() {
    while (at_ < context_.count()) {
      if (!read_option()) return false;
    }
    return check();
  }

  [[nodiscard]] const GeoSearch& search() const { return search_; }

  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  struct SearchWord {
    std::string_view text;
    bool GeoSearch::*field;
  };

  // A word that stands for itself.
  bool read_word(std::string_view word) {
    constexpr std::array<SearchWord, 4> kSearchWords = {{{"WITHDIST", &GeoSearch::with_distance},
                                                         {"WITHHASH", &GeoSearch::with_score},
                                                         {"WITHCOORD", &GeoSearch::with_place},
                                                         {"ANY", &GeoSearch::any}}};
    for (const SearchWord& each : kSearchWords) {
      if (!is(word, each.text)) continue;
      search_.*each.field = true;
      return true;
    }
    if (is(word, "ASC")) {
      search_.order = GeoOrder::nearest;
    } else if (is(word, "DESC")) {
      search_.order = GeoOrder::farthest;
    } else if (form_.always_stores && is(word, "STOREDIST")) {
      search_.stores_distance = true;
    } else {
      return false;
    }
    return true;
  }

  bool read_option() {
    const std::string_view word = context_.argument(at_++);
    if (read_word(word)) return true;
    if (is(word, "COUNT") && has(1)) return read_count();
    if (form_.may_store && has(1) && (is(word, "STORE") || is(word, "STOREDIST"))) {
      search_.stores_distance = is(word, "STOREDIST");
      search_.target = at_++;
      return true;
    }
    if (form_.names_shape && is(word, "BYPOLYGON") && has(2)) return read_polygon();
    if (form_.names_shape && !search_.polygon) {
      if (is(word, "FROMMEMBER") && has(1) && !search_.has_centre) {
        return centre_is(context_.argument(at_++));
      }
      if (is(word, "FROMLONLAT") && has(2) && !search_.has_member) {
        search_.has_centre = true;
        at_ += 2;
        return centre_is(context_.argument(at_ - 2), context_.argument(at_ - 1));
      }
      if (is(word, "BYRADIUS") && has(2) && !search_.has_box) {
        search_.has_radius = true;
        at_ += 2;
        return radius_is(context_.argument(at_ - 2), context_.argument(at_ - 1));
      }
      if (is(word, "BYBOX") && has(3) && !search_.has_radius) return read_box();
    }
    return fail(errors::kSyntax);
  }

  bool read_count() {
    const auto count = integer_argument(context_.argument(at_++));
    if (!count) return fail(count.error());
    if (*count <= 0) return fail(errors::kGeoCountNotPositive);
    search_.count = static_cast<size_t>(*count);
    return true;
  }

  bool read_box() {
    const auto width = parse_double(context_.argument(at_));
    if (!width) return fail(errors::kWidthNotNumber);
    const auto height = parse_double(context_.argument(at_ + 1));
    if (!height) return fail(errors::kHeightNotNumber);
    if (*width < 0 || *height < 0) return fail(errors::kBoxNegative);
    if (!take(metres_of_unit(context_.argument(at_ + 2)), search_.unit)) return false;
    at_ += 3;
    search_.has_box = true;
    search_.shape.is_box = true;
    search_.shape.width = *width * search_.unit;
    search_.shape.height = *height * search_.unit;
    return true;
  }

  bool read_polygon() {
    if (search_.has_member || search_.has_centre || search_.has_radius || search_.has_box) {
      return fail(errors::kSyntax);
    }
    const auto count = parse_int64(context_.argument(at_++));
    if (!count || !std::in_range<int32_t>(*count)) return fail(errors::kBadVertexCount);
    if (std::cmp_less(*count, geo::Polygon::kVerticesMin) ||
        !has(2 * static_cast<size_t>(*count))) {
      return fail(errors::kTooFewVertices);
    }
    std::vector<geo::Place> vertices(static_cast<size_t>(*count));
    for (geo::Place& vertex : vertices) {
      if (!take(place_argument(context_.argument(at_), context_.argument(at_ + 1)), vertex)) {
        return false;
      }
      at_ += 2;
    }
    search_.polygon.emplace(std::move(vertices));
    return true;
  }

  bool check() {
    const std::string_view name = context_.argument(0);
    if (search_.target > 0 && (search_.with_distance || search_.with_score || search_.with_place)) {
      return fail(form_.always_stores ? errors::kGeosearchstoreWith : errors::kGeoradiusStoreWith);
    }
    const bool needs_shape = form_.names_shape && !search_.polygon;
    if (needs_shape && !search_.has_member && !search_.has_centre) {
      return fail(errors::no_geo_centre(name));
    }
    if (needs_shape && !search_.has_radius && !search_.has_box) {
      return fail(errors::no_geo_shape(name));
    }
    if (search_.any && search_.count == 0) return fail(errors::kAnyWithoutCount);
    // The nearest are wanted, unless any will do.
    if (search_.count > 0 && search_.order == GeoOrder::none && !search_.any) {
      search_.order = GeoOrder::nearest;
    }
    return true;
  }

  [[nodiscard]] bool has(size_t arguments) const { return context_.count() - at_ >= arguments; }

  bool fail(std::string_view error) {
    error_ = error;
    return false;
  }

  template <class T>
  bool take(const Parsed<T>& parsed, T& value) {
    if (!parsed) return fail(parsed.error());
    value = *parsed;
    return true;
  }

  const DataContext& context_;
  const SearchForm& form_;
  const store::Entry* entry_;
  size_t at_;
  GeoSearch search_;
  std::string error_;
};

// Sorts, and drops all beyond COUNT. Equally distant members stay in the order they were found in.
void keep_best(std::vector<Found>& found, const GeoSearch& search) {
  if (search.order == GeoOrder::none) return;
  const bool farthest = search.order == GeoOrder::farthest;
  std::ranges::stable_sort(found, [farthest](const Found& a, const Found& b) {
    return farthest ? b.distance < a.distance : a.distance < b.distance;
  });
  if (search.count > 0 && found.size() > search.count) found.resize(search.count);
}

std::vector<Found> find_places(DataContext& context, const store::Entry& entry,
                               const GeoSearch& search, MemoryClaim& claim) {
  const size_t enough = search.any ? search.count : std::numeric_limits<size_t>::max();
  const store::ZsetView view(entry);
  std::vector<Found> found;
  const geo::Polygon* const polygon = search.polygon ? &*search.polygon : nullptr;
  const std::vector<geo::ScoreRange> squares =
      polygon != nullptr ? geo::squares_over(polygon->bounds(), polygon->centre())
                         : geo::squares_around(search.shape);
  // Once COUNT members are found, the worst of them limits the distance of all others.
  geo::Shape shape = search.shape;
  double distance_min = 0;
  double distance_max = std::numeric_limits<double>::infinity();
  for (const geo::ScoreRange& range : squares) {
    if (found.size() >= enough) break;
    const size_t first = view.rank(store::ScoreBound{.score = range.first});
    const size_t end = view.rank(store::ScoreBound{.score = range.end});
    view.for_each(first, end - first, false, [&](const store::StringView& member, double score) {
      context.steps(polygon != nullptr ? polygon->vertex_count() : 1);
      const geo::Place place = geo::place_of(score);
      const double distance =
          polygon != nullptr ? polygon->distance_within(place) : shape.distance_within(place);
      if (distance < distance_min || distance > distance_max) return true;
      if (!claim.add(sizeof(Found) + member.size())) return false;
      char digits[21];
      found.push_back({std::string(member.text(digits)), score, distance, place});
      if (search.count > 0 && found.size() / 2 >= search.count) {
        keep_best(found, search);
        (search.order == GeoOrder::farthest ? distance_min : distance_max) = found.back().distance;
        shape.radius = std::min(shape.radius, distance_max);
      }
      return found.size() < enough;
    });
  }
  return found;
}

void reply_found(DataContext& context, const std::vector<Found>& found, const GeoSearch& search) {
  const size_t more =
      size_t{search.with_distance} + size_t{search.with_score} + size_t{search.with_place};
  context.reply().array(found.size());
  for (const Found& each : found) {
    if (more > 0) context.reply().array(more + 1);
    context.reply().bulk(each.member);
    if (search.with_distance) reply_distance(context, each.distance / search.unit);
    if (search.with_score) context.reply().integer(static_cast<int64_t>(each.score));
    if (search.with_place) reply_place(context, each.place);
  }
}

void store_found(DataContext& context, const std::vector<Found>& found, const GeoSearch& search,
                 std::string_view event) {
  std::vector<store::ScoredMember> members;
  members.reserve(found.size());
  for (const Found& each : found) {
    const double score = search.stores_distance ? each.distance / search.unit : each.score;
    members.push_back({.score = score, .member = each.member});
  }
  if (!store_sorted_set(context, context.key(search.target), members, event)) return;
  for (size_t i = 1; i < members.size(); ++i) context.writer().count_change();
}

// `read_shape(reader)` reads what stands in front of the options.
template <class ReadShape>
void run_search(DataContext& context, const SearchForm& form, const ReadShape& read_shape) {
  const store::Entry* entry = context.find_for_read(context.key(form.source));
  if (!check_type(context, entry, store::Type::zset)) return;
  SearchReader reader(context, form, entry);
  if (!read_shape(reader) || !reader.read_options()) return context.reply().error(reader.error());
  const GeoSearch& search = reader.search();
  std::vector<Found> found;
  MemoryClaim claim(context.memory());
  if (entry != nullptr) found = find_places(context, *entry, search, claim);
  if (claim.is_refused()) return context.reply().error(kNoMemoryForCommand);
  keep_best(found, search);
  if (search.target == 0) return reply_found(context, found, search);
  store_found(context, found, search, form.names_shape ? "geosearchstore" : "georadiusstore");
}

void search_radius(DataContext& context, bool may_store) {
  const SearchForm form{.options = 6, .names_shape = false, .may_store = may_store};
  run_search(context, form, [&](SearchReader& reader) {
    return reader.centre_is(context.argument(2), context.argument(3)) &&
           reader.radius_is(context.argument(4), context.argument(5));
  });
}

void search_radius_by_member(DataContext& context, bool may_store) {
  const SearchForm form{.options = 5, .names_shape = false, .may_store = may_store};
  run_search(context, form, [&](SearchReader& reader) {
    return reader.centre_is(context.argument(2)) &&
           reader.radius_is(context.argument(3), context.argument(4));
  });
}

bool no_shape_in_front(const SearchReader&) { return true; }

}  // namespace

void handle_georadius(DataContext& context) { search_radius(context, true); }

void handle_georadius_ro(DataContext& context) { search_radius(context, false); }

void handle_georadiusbymember(DataContext& context) { search_radius_by_member(context, true); }

void handle_georadiusbymember_ro(DataContext& context) { search_radius_by_member(context, false); }

void handle_geosearch(DataContext& context) { run_search(context, {}, no_shape_in_front); }

void handle_geosearchstore(DataContext& context) {
  run_search(context, {.source = 2, .options = 3, .always_stores = true}, no_shape_in_front);
}

}  // namespace quoris::command
