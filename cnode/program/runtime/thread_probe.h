// The ThreadProbe of Linux, which reads proc_pid_stat(5).
#pragma once

#include "worker/threads/thread_worker_pool.h"

namespace supervisorring {

ThreadProbe system_thread_probe();

}  // namespace supervisorring
