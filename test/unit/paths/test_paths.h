// The absolute paths that the tests need. Only test_paths.cpp has their values, so a compiler cache
// can give every other object file to another checkout.
#pragma once

#include <string>

namespace test_paths {

extern const char* const kTestDir;
extern const char* const kRingnode;
// These are shared objects of workers, and only the first one can be loaded.
extern const char* const kWorkersGood;
extern const char* const kWorkersWithoutEntry;
extern const char* const kWorkersWithLostSymbol;
extern const char* const kWorkersOfAnotherAbi;

inline std::string golden(const std::string& name) { return kTestDir + ("/compat/golden/" + name); }

}  // namespace test_paths
