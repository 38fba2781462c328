// How a C++ child is named in the log.
#include <cxxabi.h>

#include <cstdlib>
#include <memory>

#include "worker/child/child_strand.h"

namespace supervisorring {

std::string ChildStrand::class_name() const {
  const std::type_info* const type = class_;
  if (type == nullptr) return "";
  const std::unique_ptr<char, void (*)(void*)> name(
      abi::__cxa_demangle(type->name(), nullptr, nullptr, nullptr), std::free);
  return name ? name.get() : type->name();
}

std::string ChildStrand::describe(const char* callback) const {
  std::string text = "the code of the C++ child " + std::string(worker_.module.atom_name());
  if (const std::string name = class_name(); !name.empty()) text += " (class " + name + ")";
  text += std::string(", in ") + callback;
  if (!child().supervisor.is_atom()) return text;
  return text + ", as child " + to_text(child().id, 200) + " of " +
         to_text(child().supervisor, 100);
}

std::string ChildStrand::log_prefix() const {
  std::string text = "native child " + to_text(pid());
  if (!worker_.name.is_nil()) text += " " + to_text(worker_.name);
  return text + " (" + to_text(worker_.module) + ")";
}

std::vector<std::pair<LogLevel, std::string>> ChildStrand::unlogged_lines() const {
  std::vector<std::pair<LogLevel, std::string>> lines;
  if (!work_) return lines;
  for (const ChildAction& action : work_->actions)
    if (action.kind == ChildAction::Kind::log)
      lines.emplace_back(static_cast<LogLevel>(action.number),
                         log_prefix() + ": " + std::string(action.term.bytes()));
  return lines;
}

}  // namespace supervisorring
