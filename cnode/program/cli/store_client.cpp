#include "program/cli/store_client.h"

#include <ostream>
#include <thread>

#include "cluster/views/view.h"
#include "storage/interface/backup_record.h"

namespace supervisorring {
namespace {

// The cluster that was backed up has gone on, and may have given out epochs of so many more views.
constexpr std::int64_t kViewsAfterBackup = 65'536;

}  // namespace

EiClient& StoreClient::connection() {
  if (!client_) client_.emplace(admin::client_for(options_));
  return *client_;
}

Term StoreClient::ask(const Term& request, std::chrono::milliseconds timeout) {
  AdminOptions options = options_;
  options.timeout = timeout;
  return admin::ask_node(connection(), options, "store", {request});
}

Term StoreClient::poll(const Term& request, std::chrono::milliseconds within) {
  const auto until = Clock::now() + within;
  for (std::chrono::milliseconds pause{10};;
       pause = std::min(2 * pause, std::chrono::milliseconds(500))) {
    Term answer = ask(request, patience());
    if (!answer.is_tagged("wait", 2) || Clock::now() >= until) return answer;
    std::this_thread::sleep_for(pause);
  }
}

Term StoreClient::complete(const Term& request) {
  Term answer = poll(request, patience());
  if (answer.is_tagged("wait", 2))
    throw admin::Refusal{ExitStatus::no_answer, std::string(answer[1].bytes())};
  return answer;
}

// The node gives up first, so that no import takes effect after the command has ended.
std::size_t StoreClient::import(const Term& records, bool overwrites) {
  const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(kLargeImportTimeout);
  const Term answer =
      ask(tuple(atom("import"), records, Term::boolean(overwrites)), patience() + timeout);
  if (!answer.is_tagged("ok", 2)) return 0;
  return static_cast<std::size_t>(answer[1].as_int64().value_or(0));
}

bool StoreClient::knows(const Term& request) {
  const auto answer = connection().rpc("supervisorring", "store", {request}, options_.timeout);
  if (!answer) throw admin::Refusal{ExitStatus::no_answer, answer.error()};
  return !admin::exit_reason(*answer).is_atom("badarg");
}

// That release knows neither snapshots nor the steps of a restore.
bool StoreClient::is_of_0_4() { return !knows(tuple(atom("restore"), atom("view"))); }

void StoreClient::stop_servers(const Term& scope) {
  const Term request = tuple(atom("restore"), tuple(atom("stop_servers"), scope));
  if (!knows(request)) return;
  complete(request);
  restart_stale();
}

void StoreClient::tell_progress(const std::string& done, const std::string& total) {
  if (Clock::now() < next_line_) return;
  next_line_ = Clock::now() + kProgressInterval;
  out_ << done << " of " << total << " records\n" << std::flush;
}

void StoreClient::reserve_epochs(std::int64_t epoch) {
  const Term request = tuple(atom("reserve"), integer(epoch + kViewsAfterBackup * kEpochsInView));
  const auto until = Clock::now() + patience();
  while (!ask(request, options_.timeout).is_atom("ok")) {
    if (Clock::now() >= until)
      throw admin::Refusal{ExitStatus::no_answer, "the members do not agree on a new view"};
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

void StoreClient::restart_stale() {
  const Term view = is_of_0_4() ? Term() : complete(tuple(atom("restore"), atom("view")));
  ask(atom("restart_stale"), options_.timeout);
  if (view.is_tagged("ok", 2)) complete(tuple(atom("restore"), tuple(atom("settle"), view[1])));
}

Term StoreClient::export_pages(Term cursor, const std::function<void(const Term&)>& take) {
  while (!cursor.is_tagged("done", 2)) {
    const Term page = ask(tuple(atom("export"), cursor));
    if (!page.is_tagged("ok", 5) || !page[1].is_proper_list())
      throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(page)};
    take(page[1]);
    cursor = page[2];
    tell_progress(to_text(page[3]), to_text(page[4]));
  }
  return cursor[1];
}

void StoreClient::pause_deliveries() {
  ask(tuple(atom("deliveries"), atom("pause")));
  const Term quiet = poll(tuple(atom("restore"), atom("quiet")), patience());
  if (quiet.is_tagged("wait", 2))
    throw admin::Refusal{ExitStatus::no_answer,
                         "timers and messages are paused, but " + std::string(quiet[1].bytes())};
}

}  // namespace supervisorring
