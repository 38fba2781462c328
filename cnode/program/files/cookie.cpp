#include "program/files/cookie.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "otp/util/file_descriptor.h"
#include "program/files/typed_values.h"

namespace supervisorring {
namespace {

constexpr std::size_t kMaxCookie = 255;                    // an atom in OTP
constexpr const char* kServiceHome = "/var/lib/ringnode";  // of the Debian package

std::optional<std::string> environment(const char* name) {
  const char* value = std::getenv(name);
  if (value == nullptr || *value == '\0') return std::nullopt;
  return value;
}

std::string cookie_in(const std::string& home) { return home + "/.erlang.cookie"; }
bool is_there(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

// The files at which OTP looks, in its order.
std::vector<std::string> cookie_files(const CookieSources& sources) {
  std::vector<std::string> files;
  if (sources.home) files.push_back(cookie_in(*sources.home));
  if (sources.config_home) files.push_back(cookie_in(*sources.config_home + "/erlang"));
  else if (sources.home) files.push_back(cookie_in(*sources.home + "/.config/erlang"));
  return files;
}

// `mix release` writes that file for everybody to read, and the release's nodes use it as it is.
bool is_cookie_of_release(const std::string& path) {
  std::error_code unresolved;
  const std::filesystem::path file = std::filesystem::canonical(path, unresolved);
  return file.filename() == "COOKIE" && is_there(file.parent_path() / "start_erl.data");
}

Result<std::string> check_cookie(std::string_view text, const std::string& where) {
  if (text.empty()) return Error{where + " is empty: expected a cookie"};
  if (text.size() > kMaxCookie)
    return Error{where + " is longer than a cookie may be (255 characters)"};
  // A BEAM would read other bytes by its locale.
  if (std::ranges::any_of(text, [](unsigned char c) { return c > 127; }))
    return Error{where + " has characters that no cookie may have: expected ASCII"};
  return std::string(text);
}

}  // namespace

CookieSources cookie_sources(std::string file) {
  CookieSources sources{std::move(file), environment("RELEASE_COOKIE"), environment("HOME"),
                        environment("XDG_CONFIG_HOME")};
  if (std::ranges::none_of(cookie_files(sources), is_there) && is_there(cookie_in(kServiceHome)))
    sources.home = kServiceHome;
  return sources;
}

Result<std::string> find_cookie(const CookieSources& sources, const CookieWarning& warn) {
  if (const std::string file = typed_path(sources.file); !file.empty())
    return read_cookie_file(file, warn);
  if (sources.release_cookie) return check_cookie(*sources.release_cookie, "RELEASE_COOKIE");
  const std::vector<std::string> files = cookie_files(sources);
  if (files.empty())
    return Error{
        "no cookie: give --cookie-file, or set RELEASE_COOKIE or HOME (for ~/.erlang.cookie)"};
  if (const auto file = std::ranges::find_if(files, is_there); file != files.end())
    return read_cookie_file(*file, warn);
  return Error{"no cookie: --cookie-file is not given, RELEASE_COOKIE is not set and there is no " +
               files[0] + (files.size() > 1 ? " or " + files[1] : "")};
}

Result<std::string> read_cookie_file(const std::string& path, const CookieWarning& warn) {
  FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!file) return system_error("cookie file " + path);
  struct stat status {};
  if (::fstat(file.get(), &status) != 0) return system_error("cookie file " + path);
  if (!S_ISREG(status.st_mode)) return Error{"cookie file " + path + " is not a regular file"};
  if ((status.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    std::array<char, 8> mode{};
    std::snprintf(mode.data(), mode.size(), "%04o", static_cast<unsigned>(status.st_mode & 07777));
    const std::string complaint = "cookie file " + path + " is accessible to others (mode " +
                                  mode.data() + "): chmod 600 " + path;
    if (!is_cookie_of_release(path)) return Error{complaint};
    if (warn) warn(complaint);
  }
  std::array<char, 4096> buffer{};
  const ssize_t size = ::read(file.get(), buffer.data(), buffer.size());
  if (size < 0) return system_error("cookie file " + path);

  // As in OTP, spaces in the first line belong to the cookie, and white space may follow that line.
  const std::string_view text(buffer.data(), static_cast<std::size_t>(size));
  const std::size_t line_end = text.find_first_of("\r\n");
  const std::string_view line = text.substr(0, line_end);
  if (text.find_first_not_of("\r\n ", line_end) != std::string_view::npos ||
      !std::ranges::all_of(line, [](char c) { return c >= ' ' && c <= '~'; }))
    return Error{"cookie file " + path +
                 " has characters that no cookie may have: expected one line of printable ASCII, "
                 "without a byte order mark and not in UTF-16"};
  return check_cookie(line, "cookie file " + path);
}

}  // namespace supervisorring
