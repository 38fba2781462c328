#include "otp/term/failure_summary.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "otp/term/reason_text.h"

namespace supervisorring {
namespace {

constexpr std::string_view kCppException = "C++ exception", kElixirPrefix = "Elixir.";
constexpr std::size_t kSummaryTextBytes = 300, kWholeReasonBytes = 2'000;
constexpr int kMaxNestedReasons = 6;
// The first frame is often in a library, and the second in the application.
constexpr std::size_t kShownFrames = 2;

constexpr std::array kWrapsReason{"shutdown", "backoff", "error", "EXIT", "not_saved", "bad_state"};
// The value after one of these may look like a stack trace.
constexpr std::array kWrapsValue{"badmatch", "case_clause", "badmap", "badrecord",
                                 "bad_return_value"};
// This project words the text that follows one of these.
constexpr std::array kWrapsText{"not_saved", "bad_state", "backlog_full", "quarantined"};
// A start or a delivery can fail with a bare text of this project. Only its beginning tells such a
// text from that of an application.
constexpr std::array kOwnOpenings{"the saved state of child ",
                                  "the saved part ",
                                  "the epoch of child ",
                                  "its saved state ",
                                  "the new instance ended: ",
                                  "no member runs that supervisor",
                                  "no_quorum",
                                  "store_unavailable",
                                  "not_replicated",
                                  "superseded",
                                  "{held_by,"};

bool has_tag_among(const Term& reason, const auto& tags) {
  return std::ranges::any_of(tags, [&](const char* tag) { return reason.is_tagged(tag, 2); });
}

// An application may exit with this tag too, so only the texts of an Actor count.
bool is_refused_request(const Term& reason) {
  if (!reason.is_tagged("bad_request", 2) || !reason[1].is_binary()) return false;
  const std::string_view text = reason[1].bytes();
  const std::string_view after_name = text.substr(std::min(text.find(' '), text.size()));
  return text.starts_with("expected one of the requests ") ||
         (text.find(':') + 1 == text.find(' ') &&
          (after_name.starts_with(" argument ") || after_name.starts_with(" expected ")));
}

// Errors of conversion end with the offending term.
std::string without_operand(const Term& text) {
  return shortened(text.bytes().substr(0, text.bytes().find(", got ")), kSummaryTextBytes);
}

std::string module_text(const Term& module) {
  const std::string_view name = module.atom_name();
  return std::string(name.substr(name.starts_with(kElixirPrefix) ? kElixirPrefix.size() : 0));
}

// {Module, Function, Arity | Arguments}, with a location if it is part of a stack trace.
bool is_stack_frame(const Term& term) {
  return (term.is_tuple(3) || term.is_tuple(4)) && term[0].is_atom() && term[1].is_atom() &&
         (term[2].is_int64() || term[2].is_proper_list());
}

std::string location_text(const Term& location) {
  if (!location.is_proper_list()) return "";

  std::string file, line;
  for (const Term& item : location.elements()) {
    if (item.is_tagged("file", 2)) file = item[1].as_text().value_or("");
    if (item.is_tagged("line", 2)) line = to_text(item[1], 20);
  }
  return line.empty() ? "" : " (" + shortened(file, kSummaryTextBytes) + ":" + line + ")";
}

std::string frame_text(const Term& frame) {
  const Term &module = frame[0], &function = frame[1], &arguments = frame[2];
  return module_text(module) + (module.atom_name().starts_with(kElixirPrefix) ? "." : ":") +
         std::string(function.atom_name()) + "/" +
         (arguments.is_int64() ? to_text(arguments) : std::to_string(arguments.size())) +
         (frame.is_tuple(4) ? location_text(frame[3]) : "");
}

// Takes a stack trace, or the call that has exited. Returns "" for any other term.
std::string origin_text(const Term& origin) {
  if (is_stack_frame(origin) && origin[2].is_proper_list()) return " in " + frame_text(origin);
  if (!origin.is_proper_list()) return "";

  std::string text;
  for (const Term& frame : origin.elements().first(std::min(origin.size(), kShownFrames))) {
    if (!is_stack_frame(frame) || !frame.is_tuple(4)) break;
    if (!text.empty() && frame[0].atom_name().starts_with("supervisorring_")) break;
    text += (text.empty() ? " in " : ", called by ") + frame_text(frame);
  }
  return text;
}

// A key that is an atom is a part of the code, whereas any other may be data.
std::string key_text(const Term* key) {
  return key != nullptr && key->is_atom() ? " :" + std::string(key->atom_name()) : "";
}

std::string summary_within(const Term& reason, int depth) {
  if (reason.is_atom()) return to_text(reason);
  if (reason.is_map()) {
    const Term* const name = reason.find("__struct__");
    if (name == nullptr || !name->is_atom()) return "#{...}";
    return module_text(*name) +
           (name->is_atom("Elixir.KeyError") ? key_text(reason.find("key")) : "");
  }
  if (!reason.is_tuple() || reason.size() < 2 || depth == 0) return "...";

  const Term &head = reason[0], &detail = reason[1];
  const std::string name = summary_within(head, depth - 1);
  if (has_tag_among(reason, kWrapsValue)) return name;
  if (const std::string origin = origin_text(detail); !origin.empty()) return name + origin;
  if (head.is_atom("badkey")) return name + key_text(&detail);
  if (head.is_atom("version") && detail.is_int64()) return name + " " + to_text(detail);
  if (head.is_atom("cpp_exception") && detail.is_binary())
    return std::string(kCppException) + ": " + without_operand(detail);
  if ((has_tag_among(reason, kWrapsText) && detail.is_binary()) || is_refused_request(reason))
    return name + ": " + without_operand(detail);
  return has_tag_among(reason, kWrapsReason) ? name + ": " + summary_within(detail, depth - 1)
                                             : name;
}

}  // namespace

std::string failure_summary(const Term& reason) {
  const auto opens = [&](const char* opening) { return reason.bytes().starts_with(opening); };
  if (reason.is_binary() && std::ranges::none_of(kOwnOpenings, opens)) return "a string reason";
  return own_failure_summary(reason);
}

std::string own_failure_summary(const Term& reason) {
  return reason.is_binary() ? without_operand(reason) : summary_within(reason, kMaxNestedReasons);
}

std::string whole_reason(const Term& reason) { return to_text(reason, kWholeReasonBytes); }

bool is_exit_text(std::string_view printed) {
  printed.remove_prefix(std::min(printed.find_first_not_of('{'), printed.size()));
  return printed.starts_with("<<") || printed.starts_with('"');
}

std::string without_exit_text(std::string_view line) {
  constexpr std::string_view kColon = ": ";
  for (std::size_t at = line.find(kColon); at != std::string_view::npos;
       at = line.find(kColon, at)) {
    at += kColon.size();
    if (is_exit_text(line.substr(at))) return std::string(line.substr(0, at)) + "...";
  }
  return std::string(line);
}

std::string_view without_what(std::string_view text) {
  const std::size_t found = text.find(kCppException);
  return found == std::string_view::npos ? text : text.substr(0, found + kCppException.size());
}

}  // namespace supervisorring
