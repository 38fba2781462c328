#include "program/runtime/typed_options.h"

#include "program/files/typed_values.h"

namespace supervisorring {
namespace {

std::string typed_address(std::string_view text) {
  constexpr std::string_view kLocalhost = "localhost";
  std::string address(typed_text(text));
  if (address.substr(0, address.find(':')) != kLocalhost) return address;
  return "127.0.0.1" + address.substr(kLocalhost.size());
}

}  // namespace

void normalize_options(CNodeOptions& options) {
  using Options = CNodeOptions;
  const Options defaults{};
  for (const auto text : {&Options::name, &Options::cluster_name, &Options::store})
    options.*text = std::string(typed_text(options.*text));
  for (const auto word : {&Options::partitions, &Options::bootstrap, &Options::log_level})
    options.*word = typed_text(options.*word).empty() ? defaults.*word : typed_word(options.*word);

  if (options.store.empty()) options.store = defaults.store;
  if (const std::string word = typed_word(options.store); word == "embedded" || word == "memory")
    options.store = word;
  if (options.store_schema.empty()) options.store_schema = defaults.store_schema;

  options.join = typed_list(options.join);
  // A blank value stays an error here, since an empty list would admit everybody.
  for (std::vector<std::string>* const nodes : {&options.allow, &options.operators})
    if (auto items = typed_list(*nodes); !items.empty()) *nodes = std::move(items);

  options.listen = typed_address(options.listen);
  const auto port = typed_number(options.http);
  options.http = port > 0 ? "127.0.0.1:" + std::to_string(*port) : typed_address(options.http);
}

}  // namespace supervisorring
