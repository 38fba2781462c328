#include "program/files/trusted_file.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <vector>

namespace supervisorring {
namespace {

// Kubernetes makes a volume writable for its fsGroup, which is a supplementary group.
bool is_own_group(gid_t group) {
  std::vector<gid_t> groups(static_cast<std::size_t>(std::max(::getgroups(0, nullptr), 0)));
  const bool has_groups = ::getgroups(static_cast<int>(groups.size()), groups.data()) > 0;
  return group == ::getegid() || (has_groups && std::ranges::count(groups, group) > 0);
}

}  // namespace

std::optional<std::string> who_else_writes(const struct stat& status, const std::string& path) {
  if (status.st_uid != ::geteuid() && status.st_uid != 0 && ::geteuid() != 0)
    return "it belongs to another user (" + std::to_string(status.st_uid) + ")";
  const bool everybody = (status.st_mode & S_IWOTH) != 0;
  const bool group = (status.st_mode & S_IWGRP) != 0 && !is_own_group(status.st_gid);
  if (!everybody && !group) return std::nullopt;
  std::array<char, 8> mode{};
  std::snprintf(mode.data(), mode.size(), "%04o", static_cast<unsigned>(status.st_mode & 07777));
  return std::string(everybody ? "everybody" : "another group") + " may write it (mode " +
         mode.data() + "): chmod go-w " + path;
}

}  // namespace supervisorring
