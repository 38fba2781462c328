#include "test_paths.h"

namespace test_paths {

const char* const kTestDir = SR_TEST_DIR;
const char* const kRingnode = SR_RINGNODE;
const char* const kWorkersGood = SR_WORKERS_GOOD;
const char* const kWorkersWithoutEntry = SR_WORKERS_EMPTY;
const char* const kWorkersWithLostSymbol = SR_WORKERS_LOST_SYMBOL;
const char* const kWorkersOfAnotherAbi = SR_WORKERS_OLD;

}  // namespace test_paths
