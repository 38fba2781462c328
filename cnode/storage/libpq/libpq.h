// The functions of libpq, which is loaded only when a node is to use PostgreSQL.
//
// So other nodes neither need the library nor take the time to load it. A program that links it
// statically defines load_libpq() itself.
//
// The libpq of the static binary has neither Kerberos nor LDAP.
#pragma once

#include <libpq-fe.h>
#include <openssl/ssl.h>

#include "supervisorring/result.h"

// clang-format off
#define SUPERVISORRING_LIBPQ(F) \
  F(PQbackendPID) F(PQclear) F(PQconnectPoll) F(PQconnectStartParams) F(PQconninfoFree) \
  F(PQconninfoParse) F(PQconsumeInput) F(PQenterPipelineMode) F(PQerrorMessage) F(PQfinish) \
  F(PQflush) F(PQfreemem) F(PQgetResult) F(PQgetisnull) F(PQgetlength) F(PQgetvalue) F(PQisBusy) \
  F(PQnfields) F(PQnotifies) F(PQntuples) F(PQpipelineSync) F(PQresultErrorField) \
  F(PQresultErrorMessage) F(PQresultStatus) F(PQsendPrepare) F(PQsendQueryPrepared) \
  F(PQsetNoticeProcessor) F(PQsetnonblocking) F(PQsocket) F(PQstatus) F(PQsendQueryParams) \
  F(PQsslStruct)
// clang-format on

namespace supervisorring {

struct Libpq {
#define SUPERVISORRING_MEMBER(name) decltype(&::name) name;
  SUPERVISORRING_LIBPQ(SUPERVISORRING_MEMBER)
#undef SUPERVISORRING_MEMBER
  decltype(&::SSL_pending) ssl_pending;  // of the OpenSSL that libpq uses, if any
};

Result<Libpq> load_libpq();

}  // namespace supervisorring
