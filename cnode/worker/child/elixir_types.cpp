#include "supervisorring/elixir_types.h"

#include <cstdint>

namespace supervisorring::detail {
namespace {

constexpr int kLastElixirYear = 9999;

const char* module_of(CalendarStruct kind) {
  if (kind == CalendarStruct::date) return "Elixir.Date";
  return kind == CalendarStruct::date_time ? "Elixir.DateTime" : "Elixir.NaiveDateTime";
}

}  // namespace

Term encode_time(CalendarStruct kind, std::chrono::seconds whole,
                 std::chrono::microseconds fraction, int digits) {
  using namespace std::chrono;
  if (sys_seconds(whole) < sys_days(year(-kLastElixirYear) / 1 / 1) ||
      sys_seconds(whole) >= sys_days(year(kLastElixirYear + 1) / 1 / 1))
    throw BadTerm("a time outside of the years -9999 to 9999");
  const sys_time<microseconds> time(whole + fraction);
  const year_month_day date(floor<days>(time));
  const hh_mm_ss<microseconds> clock(time - floor<days>(time));
  std::vector<Term::Pair> fields;
  const auto add = [&](const char* key, Term value) {
    fields.emplace_back(atom(key), std::move(value));
  };
  add("__struct__", atom(module_of(kind)));
  add("calendar", atom("Elixir.Calendar.ISO"));
  add("year", integer(static_cast<int>(date.year())));
  add("month", integer(static_cast<unsigned>(date.month())));
  add("day", integer(static_cast<unsigned>(date.day())));
  if (kind != CalendarStruct::date) {
    add("hour", integer(clock.hours().count()));
    add("minute", integer(clock.minutes().count()));
    add("second", integer(clock.seconds().count()));
    add("microsecond", tuple(integer(clock.subseconds().count()), integer(digits)));
  }
  if (kind == CalendarStruct::date_time) {
    add("time_zone", binary("Etc/UTC"));
    add("zone_abbr", binary("UTC"));
    add("utc_offset", integer(0));
    add("std_offset", integer(0));
  }
  return Term::map(std::move(fields));
}

std::optional<std::chrono::microseconds> decode_time(CalendarStruct kind, const Term& term) {
  using namespace std::chrono;
  if (!is_struct(term, module_of(kind))) return std::nullopt;
  const auto field = [&](const char* key) {
    const Term* const value = term.find(key);
    return value != nullptr ? *value : Term();
  };
  bool is_valid = field("calendar").is_atom("Elixir.Calendar.ISO") &&
                  (kind != CalendarStruct::date_time || field("time_zone") == binary("Etc/UTC"));
  const auto number = [&](const Term& value, int least, int most) {
    const std::int64_t given = value.as_int64().value_or(least - 1);
    is_valid = is_valid && given >= least && given <= most;
    return is_valid ? static_cast<int>(given) : least;
  };
  const year_month_day date = year(number(field("year"), -kLastElixirYear, kLastElixirYear)) /
                              number(field("month"), 1, 12) / number(field("day"), 1, 31);
  microseconds time = sys_days(date).time_since_epoch();
  if (kind != CalendarStruct::date) {
    const Term fraction = field("microsecond");
    time += hours(number(field("hour"), 0, 23)) + minutes(number(field("minute"), 0, 59)) +
            seconds(number(field("second"), 0, 59)) +
            microseconds(number(fraction.is_tuple(2) ? fraction[0] : Term(), 0, 999'999));
  }
  return is_valid && date.ok() ? std::optional(time) : std::nullopt;
}

}  // namespace supervisorring::detail
