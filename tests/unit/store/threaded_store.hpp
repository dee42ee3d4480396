/// A store with its own threads, and a test that sends it the messages of a node.
#pragma once

#include <rocksdb/env.h>

#include <future>
#include <thread>

#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/store/script_rules.hpp"

namespace store_test {

/// Returns when no store has the directory open.
inline void await_closed(const std::string& directory) {
  for (rocksdb::FileLock* lock = nullptr; lock == nullptr && std::filesystem::exists(directory);
       std::this_thread::yield())
    if (rocksdb::Env::Default()->LockFile(directory + "/LOCK", &lock).ok())
      rocksdb::Env::Default()->UnlockFile(lock).PermitUncheckedError();
}

class threaded_store {
public:
  explicit threaded_store(std::unique_ptr<rocksdb::Env> env = {}, store_rules rules = script_rules())
    : env_{std::move(env)},
      rules_{std::move(rules)} {}

  ~threaded_store() {
    end();
  }

  failure_or<done> start() {
    end();
    auto opened = open_store(system, {directory(), least_memory, true, env_.get()}, rules_);
    if (!opened)
      return opened.error();
    store = *opened;
    machine = machine_handle{*opened}.divisible;
    return done{};
  }

  /// Releases the last handle, and returns when the database is closed.
  void end() {
    machine = nullptr;
    store.reset();
    await_closed(directory());
  }

  /// Returns when the store has the request. An error has the text of its exception.
  template <class Response, class Request>
  std::future<failure_or<Response>> send(Request question) {
    std::promise<void> sent;
    auto has_sent = sent.get_future();
    auto response = std::async(std::launch::async, [this, question, sent = std::move(sent)]() mutable {
      caf::scoped_actor self{system};
      auto open = self->request(machine, caf::infinite, std::move(question));
      sent.set_value();
      failure_or<Response> found{failure{status::errored, {}}};
      open.receive([&](Response& x) { found = std::move(x); },
                   [&](const caf::error& why) {
                     found = failure{status::errored, cafx::exception_message(why).value_or("no exception")};
                   });
      return found;
    });
    has_sent.wait();
    return response;
  }

  template <class Response, class Request>
  failure_or<Response> ask(Request question) {
    return send<Response>(std::move(question)).get();
  }

  /// Returns the listed rows, or the text of the error.
  std::string list(partition_id id) {
    auto found = ask<machine_response>(machine_query{id, {}});
    return found ? std::string{found->payload.view()} : found.error().message;
  }

  [[nodiscard]] std::string directory() const {
    return directory_ / "store";
  }

private:
  test::temporary_directory directory_{true};
  std::unique_ptr<rocksdb::Env> env_;
  store_rules rules_;
  test::plain_config config_;

public:
  caf::actor_system system{config_};
  divisible_state_machine machine;
  std::optional<row_store> store;
};

} // namespace store_test
