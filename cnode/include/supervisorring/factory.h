// Deprecated: the name of supervisorring/worker.h in release bc717d0.
#pragma once

#include "supervisorring/worker.h"
