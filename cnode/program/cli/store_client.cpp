#include "program/cli/store_client.h"

#include <ostream>
#include <random>
#include <thread>

#include "cluster/views/view.h"
#include "storage/interface/record_pieces.h"

namespace supervisorring {
namespace {

// The cluster that was backed up has gone on, and may have given out epochs of so many more views.
constexpr std::int64_t kViewsAfterBackup = 65'536;

}  // namespace

AdminClient& StoreClient::connection() {
  if (!client_) client_.emplace(options_);
  return *client_;
}

Term StoreClient::ask(const Term& request, std::chrono::milliseconds timeout) {
  return connection().ask("store", {request}, timeout);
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
Term StoreClient::ask_to_import(const Term& request) {
  return ask(request,
             patience() + std::chrono::ceil<std::chrono::milliseconds>(kLargeImportTimeout));
}

Term StoreClient::import_in_pieces(const Term& record, bool overwrites) {
  BackupRecord state = admin::value_or_refuse(ExitStatus::bad_input, read_backup_record(record));
  const std::vector<store::RowsPage> pages = split_rows(state);

  std::random_device random;
  const Term id = integer(std::uniform_int_distribution<std::int64_t>()(random));
  Term answer = ask(tuple(atom("begin_import"), id, to_term(state), Term::boolean(overwrites)));
  for (const store::RowsPage& page : pages)
    if (answer.is_atom("ok"))
      answer = ask_to_import(tuple(atom("import_rows"), id, rows_piece(page)));
  return answer;
}

std::size_t StoreClient::import(const Term& records, bool overwrites,
                                const std::function<void(const Term&)>& on_skip) {
  std::size_t skipped = 0;
  const auto skip = [&](const Term& record) {
    ++skipped;
    on_skip(record);
  };

  std::vector<Term> whole;
  for (const Term& record : records.elements()) {
    const Term answer = needs_pieces(record) ? import_in_pieces(record, overwrites) : Term();
    // With PostgreSQL, a backup may be using the connection that pieces need.
    if (answer.is_nil() || answer.is_tagged("wait", 2)) whole.push_back(record);
    else if (answer.is_atom("skipped")) skip(record);
  }

  const Term answer =
      ask_to_import(tuple(atom("import_listing"), Term::list(whole), Term::boolean(overwrites)));
  if (!answer.is_tagged("ok", 2)) return skipped;

  for (const Term& position : answer[1].elements())
    skip(whole.at(static_cast<std::size_t>(position.to_int64())));
  return skipped;
}

void StoreClient::stop_servers(const Term& scope) {
  complete(tuple(atom("restore"), tuple(atom("stop_servers"), scope)));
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
  const Term view = complete(tuple(atom("restore"), atom("view")));
  ask(atom("restart_stale"), options_.timeout);
  if (view.is_tagged("ok", 2)) complete(tuple(atom("restore"), tuple(atom("settle"), view[1])));
}

Term StoreClient::export_pages(Term cursor, const std::function<void(const Term&)>& take) {
  PieceJoiner joiner;
  while (!cursor.is_tagged("done", 2)) {
    const Term page = ask(tuple(atom("export_pieces"), cursor));
    if (!page.is_tagged("ok", 5) || !page[1].is_proper_list())
      throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(page)};

    std::vector<Term> records;
    if (const auto error = joiner.join(page[1], records))
      throw admin::Refusal{ExitStatus::no_answer, error->text};
    if (!records.empty()) take(Term::list(std::move(records)));
    cursor = page[2];
    tell_progress(to_text(page[3]), to_text(page[4]));
  }
  return cursor[1];
}

// A member that cannot open a snapshot now may still read the state in one piece.
Term StoreClient::read_with_rows(const Term& supervisor, const Term& id, bool are_many) {
  const Term snapshot = tuple(atom("snapshot"), supervisor, id);
  const Term opened = are_many ? connection().request("store", {snapshot}, patience()) : Term();
  if (!opened.is_tagged("ok", 2)) return ask(tuple(atom("read_with_rows"), supervisor, id))[1];

  Term saved;
  export_pages(opened[1], [&](const Term& records) {
    const Term& record = records.elements().front();
    const Term &bytes = record[2], &side_rows = record[3];
    saved = tuple(bytes, side_rows);
  });
  return saved;
}

void StoreClient::pause_deliveries() {
  ask(tuple(atom("deliveries"), atom("pause")));
  const Term quiet = poll(tuple(atom("restore"), atom("quiet")), patience());
  if (quiet.is_tagged("wait", 2))
    throw admin::Refusal{ExitStatus::no_answer,
                         "timers and messages are paused, but " + std::string(quiet[1].bytes())};
}

}  // namespace supervisorring
