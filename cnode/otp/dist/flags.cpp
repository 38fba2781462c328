#include "otp/dist/flags.h"

#include <array>
#include <utility>

namespace supervisorring {
namespace {

constexpr std::array<std::pair<DistFlags, const char*>, 11> kNames{{
    {DFLAG_EXTENDED_REFERENCES, "EXTENDED_REFERENCES"},
    {DFLAG_FUN_TAGS, "FUN_TAGS"},
    {DFLAG_NEW_FUN_TAGS, "NEW_FUN_TAGS"},
    {DFLAG_EXTENDED_PIDS_PORTS, "EXTENDED_PIDS_PORTS"},
    {DFLAG_EXPORT_PTR_TAG, "EXPORT_PTR_TAG"},
    {DFLAG_BIT_BINARIES, "BIT_BINARIES"},
    {DFLAG_NEW_FLOATS, "NEW_FLOATS"},
    {DFLAG_UTF8_ATOMS, "UTF8_ATOMS"},
    {DFLAG_MAP_TAG, "MAP_TAG"},
    {DFLAG_BIG_CREATION, "BIG_CREATION"},
    {DFLAG_HANDSHAKE_23, "HANDSHAKE_23"},
}};

}  // namespace

std::string flag_names(DistFlags flags) {
  std::string text;
  for (const auto& [flag, name] : kNames) {
    if ((flags & flag) == 0) continue;
    if (!text.empty()) text += ", ";
    text += name;
  }
  return text;
}

}  // namespace supervisorring
