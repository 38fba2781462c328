// SharedMemory: POSIX shared memory of two processes. Its name goes when either of them ends this
// object, or the second has opened it.
#pragma once

#include <memory>
#include <span>
#include <string>

#include "supervisorring/result.h"

namespace supervisorring::os {

class SharedMemory {
 public:
  // It has zeros, and only this user may open it.
  static Result<std::unique_ptr<SharedMemory>> create(const std::string& name, std::size_t size);
  static Result<std::unique_ptr<SharedMemory>> open(const std::string& name, std::size_t size);

  SharedMemory(std::string name, std::span<char> bytes) : name_(std::move(name)), bytes_(bytes) {}
  ~SharedMemory();
  SharedMemory(const SharedMemory&) = delete;
  SharedMemory& operator=(const SharedMemory&) = delete;

  std::span<char> bytes() const { return bytes_; }

 private:
  const std::string name_;
  const std::span<char> bytes_;
};

}  // namespace supervisorring::os
