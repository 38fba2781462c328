// What probes, metrics and the JSON say of a status.
#include "api/http/site.h"

#include "api/http/exposition.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace {

using test::T;

Term status(const std::string& changed = "") {
  return T(
      "#{settled => true, leaving => false, minority => false, members => [a@h, b@h], "
      "up => [a@h], uptime => 7, drain => #{self => false}, supervisors => [#{name => "
      "'Elixir.Rooms', state => running, active => 3, moving => 1, history => #{failed_starts => "
      "1, starts => #{count => 5, seconds => 0.1, within => []}, moves => #{count => 4, seconds => "
      "0.5, within => [{1000, 2}, {5000, 3}]}}}], calls => #{count => 7, seconds => 0.001, within "
      "=> "
      "[{100, 7}]}, links => #{b@h => #{received => 10, sent => 20, waiting => 3}}" +
      (changed.empty() ? "" : ", " + changed) + "}");
}

HttpAnswer answer_get(std::string_view target, const Term& status) {
  return read_get(target).answer({status});
}

TEST(HttpSite, ANodeIsReadyWhenItRunsWhatItOwns) {
  EXPECT_EQ(answer_get("/health/ready", status()).status, 200u);
  for (const char* changed :
       {"leaving => true", "minority => true", "settled => false", "drain => #{self => true}",
        "partitions => quorum, guarantees => pending",
        "supervisors => [#{name => a, state => reading}]"}) {
    const auto answer = answer_get("/health/ready?x=1", status(changed));
    EXPECT_EQ(answer.status, 503u) << changed;
    EXPECT_EQ(answer_get("/health/live", status(changed)).status, 200u);
  }
  EXPECT_EQ(why_not_ready(status("supervisors => [#{name => a, state => reading}]")),
            "the supervisor a is reading");
}

TEST(HttpSite, MetricsHaveTheRingAndEachSupervisor) {
  const std::string text = metrics_text(status());
  for (const char* line :
       {"supervisorring_members 2\n", "supervisorring_members_up 1\n",
        "supervisorring_children{supervisor=\"Elixir.Rooms\",state=\"running\"} 3\n",
        "supervisorring_children{supervisor=\"Elixir.Rooms\",state=\"moving\"} 1\n",
        "# TYPE supervisorring_moves_total counter\n",
        "supervisorring_moves_total{supervisor=\"Elixir.Rooms\"} 4\n",
        "supervisorring_move_duration_seconds_bucket{supervisor=\"Elixir.Rooms\",le=\"0.005\"} 3",
        "supervisorring_move_duration_seconds_count{supervisor=\"Elixir.Rooms\"} 4\n",
        "supervisorring_starts_total{supervisor=\"Elixir.Rooms\"} 5\n",
        "supervisorring_call_duration_seconds_bucket{le=\"0.0001\"} 7\n",
        "erlang_vm_dist_send_bytes{peer=\"b@h\"} 20\n"})
    EXPECT_NE(text.find(line), std::string::npos) << line << text;
}

TEST(HttpSite, NoSeriesIsRepeated) {
  const Metric metric{{{"id", "cut short..."}}};
  EXPECT_EQ(exposition({{"m", "h", MetricType::gauge, {metric, metric}}}),
            exposition({{"m", "h", MetricType::gauge, {metric}}}));
}

TEST(HttpSite, MetricsHaveTheTextFormatOfPrometheus) {
  const Metric odd{{{"sup", "a\"b\\c\nd"}, {"state", "up"}}, 12'345'678};
  const Metric durations{{{"sup", "a"}}, 5, 1e-7, {{0.005, 1}, {2.5, 4}}};
  EXPECT_EQ(exposition({{"a_total", "What a is", MetricType::counter, {odd}},
                        {"b", "What b is", MetricType::gauge, {Metric{{}, 0.1}}},
                        {"c_seconds", "What c is", MetricType::histogram, {durations}}}),
            R"(# HELP a_total What a is
# TYPE a_total counter
a_total{sup="a\"b\\c\nd",state="up"} 12345678
# HELP b What b is
# TYPE b gauge
b 0.1
# HELP c_seconds What c is
# TYPE c_seconds histogram
c_seconds_count{sup="a"} 5
c_seconds_sum{sup="a"} 1e-07
c_seconds_bucket{sup="a",le="0.005"} 1
c_seconds_bucket{sup="a",le="2.5"} 4
c_seconds_bucket{sup="a",le="+Inf"} 5
)");
}

TEST(HttpSite, JsonHasWhatItKnowsAndTextForTheRest) {
  EXPECT_EQ(json_text(T("#{a => [1, 2.5, true, undefined], <<\"b\">> => {'C', <<\"d\">>}, "
                        "{x} => #{}, e => []}")),
            R"({
  "a": [
    1,
    2.5,
    true,
    null
  ],
  "b": [
    "C",
    "d"
  ],
  "e": [],
  "{x}": {}
}
)");
  EXPECT_NE(json_text(Term::binary("\xff\"")).find("\\\""), std::string::npos);
  EXPECT_EQ(answer_get("/nothing", status()).status, 404u);
}

}  // namespace
}  // namespace supervisorring
