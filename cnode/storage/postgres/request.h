// What the users of a Session ask of the database.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>

#include "cluster/member/store_result.h"
#include "otp/node/process.h"
#include "storage/postgres/sql.h"

namespace supervisorring::postgres {

enum class Attempt : bool { first, repeated };

struct Outcome {
  std::span<const sql::Rows> results;  // one for each statement of the request
  Attempt attempt;

  // Returns the first row of that statement, or null.
  const sql::Row* row(std::size_t statement = 0) const {
    return results[statement].empty() ? nullptr : &results[statement].front();
  }
};

struct Request {
  using Answer = StoreAnswer;

  sql::Transaction statements;  // their parameters begin with $2
  // Takes up the results once they are committed, and returns the answer.
  std::function<StoreResult(ProcessContext&, const Outcome&)> conclude = {};
  Answer answer = {};
  std::optional<Duration> timeout = {};
  bool outlasts_timeout = false;
  // Its only statement takes arrays of bytea, and returns the positions of the elements that it
  // has written. Consecutive requests that differ in their first two parameters then share it.
  bool by_arrays = false;
  // The requests of one subject keep their order. By default it is the first parameter if that is
  // a bytea, and so the key of a child.
  std::string subject = {};
  // False: it is not sent again once its outcome was lost or its time is up.
  bool is_repeatable = true;
  // If it is set, the statements only read, and it returns those that take their place.
  std::function<sql::Transaction(const Outcome&)> sequel = {};
};

}  // namespace supervisorring::postgres
