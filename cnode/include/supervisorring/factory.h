// Deprecated: the name of supervisorring/worker.h in release 0.1.
#pragma once

#include "supervisorring/worker.h"
