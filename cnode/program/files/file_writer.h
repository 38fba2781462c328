// FileWriter: writes a node's files by a thread of its own, so that a slow disk holds nobody up.
//
// Files are written in the order of their last write() or remove(). `done` runs on that thread
// after each; the destructor waits for what is left.
#pragma once

#include <condition_variable>
#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "program/files/data_directory.h"

namespace supervisorring {

class FileWriter {
 public:
  struct Done {
    std::string name;
    bool removed;
    std::optional<Error> error;
    bool new_directory;  // another one was in its place, without the other files
    Bytes content;
  };
  FileWriter(DataDirectory&, std::function<void(Done)> done);
  ~FileWriter();

  void write(const std::string& name, Bytes content) { add({name, std::move(content)}); }
  void remove(const std::string& name) { add({name, std::nullopt}); }

 private:
  struct Job {
    std::string name;
    std::optional<Bytes> content;  // none: the file is removed
  };
  void add(Job);
  void run();
  Done carry_out(const Job&);

  DataDirectory& files_;
  const std::function<void(Done)> done_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::list<Job> jobs_;  // guarded by mutex_; one for each file
  bool ends_ = false;    // the same
  std::thread thread_;
};

}  // namespace supervisorring
