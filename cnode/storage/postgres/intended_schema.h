// The schema that the setting store_schema means, unless its literal spelling has tables.
#pragma once

#include <string>

#include "otp/util/typed_text.h"

namespace supervisorring::postgres {

inline std::string intended_schema(std::string_view setting) {
  return std::string(typed_text(setting).empty() ? "supervisorring" : typed_text(setting));
}

}  // namespace supervisorring::postgres
