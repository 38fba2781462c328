// The cookie: the secret that the nodes of a cluster share.
//
// find_cookie() takes the first that is given: --cookie-file, RELEASE_COOKIE, ~/.erlang.cookie,
// ~/.config/erlang/.erlang.cookie, the cookie of the service `ringnode`. As OTP does, it refuses a
// file that others can read, except the COOKIE of a Mix release. The cookie is never printed.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "supervisorring/result.h"

namespace supervisorring {

struct CookieSources {
  std::string file;                             // empty: not given
  std::optional<std::string> release_cookie;    // the environment's
  std::optional<std::string> home;              // the environment's HOME, or the service's
  std::optional<std::string> config_home = {};  // the environment's XDG_CONFIG_HOME
};

using CookieWarning = std::function<void(const std::string&)>;

// With those of this process's environment.
CookieSources cookie_sources(std::string file);
Result<std::string> find_cookie(const CookieSources&, const CookieWarning& = {});

Result<std::string> read_cookie_file(const std::string& path, const CookieWarning& = {});

}  // namespace supervisorring
