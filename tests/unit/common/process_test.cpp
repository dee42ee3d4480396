/// Behaviour of the library in the application's process: log lines without a reader, and few file descriptors.
#define CAF_SUITE process
#include <caf/test/unit_test.hpp>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <functional>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include "actors/common/descriptors.hpp"
#include "actors/common/log.hpp"

using namespace kommander;

namespace {

/// Writes to a pipe without a reader.
class broken_sink final : public spdlog::sinks::base_sink<std::mutex> {
public:
  broken_sink() {
    int ends[2] = {-1, -1};
    CAF_REQUIRE_EQUAL(pipe(ends), 0);
    close(ends[0]);
    pipe_ = ends[1];
  }

  ~broken_sink() override {
    close(pipe_);
  }

  int failed_writes = 0;

protected:
  void sink_it_(const spdlog::details::log_msg& line) override {
    if (write(pipe_, line.payload.data(), line.payload.size()) < 0 && errno == EPIPE)
      ++failed_writes;
  }

  void flush_() override {
    // nop
  }

private:
  int pipe_ = -1;
};

/// Runs `f` in a new process. Returns its result, or minus the signal that has ended the process.
int in_a_child(const std::function<int()>& f) {
  auto child = fork();
  if (child == 0)
    _exit(f());
  int status = 0;
  CAF_REQUIRE_EQUAL(waitpid(child, &status, 0), child);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

void set_limit(rlim_t soft) {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = soft;
  setrlimit(RLIMIT_NOFILE, &limit);
}

} // namespace

CAF_TEST(a log line without a reader is lost and raises no signal) {
  auto before = spdlog::default_logger();
  auto sink = std::make_shared<broken_sink>();
  spdlog::set_default_logger(std::make_shared<spdlog::logger>("broken", sink));
  auto log = component_logger("broken");
  log->error("one");
  log->flush();
  log->error("two");
  spdlog::set_default_logger(before);
  CAF_CHECK_EQUAL(sink->failed_writes, 2);
  sigset_t blocked;
  CAF_REQUIRE_EQUAL(pthread_sigmask(SIG_BLOCK, nullptr, &blocked), 0);
  CAF_CHECK_EQUAL(sigismember(&blocked, SIGPIPE), 0); // the application's signal settings are unchanged
  sigset_t pending;
  CAF_REQUIRE_EQUAL(sigpending(&pending), 0);
  CAF_CHECK_EQUAL(sigismember(&pending, SIGPIPE), 0);
}

CAF_TEST(log lines go to standard error unless the application has a logger) {
  int ends[2] = {-1, -1};
  CAF_REQUIRE_EQUAL(pipe2(ends, O_NONBLOCK), 0);
  auto before = dup(STDERR_FILENO);
  dup2(ends[1], STDERR_FILENO);
  component_logger("usual")->error("one");
  dup2(before, STDERR_FILENO);
  char first = 0;
  CAF_CHECK_EQUAL(read(ends[0], &first, 1), 1);
  for (auto descriptor : {before, ends[0], ends[1]})
    close(descriptor);
}

CAF_TEST(no file gets the number of a closed standard stream) {
  auto first_file = [] {
    close(STDIN_FILENO);
    close(STDOUT_FILENO);
    close(STDERR_FILENO);
    occupy_standard_descriptors();
    return open("/dev/null", O_RDONLY);
  };
  CAF_CHECK_GREATER(in_a_child(first_file), STDERR_FILENO);
}

CAF_TEST(the limit of descriptors is raised as far as is allowed and never lowered) {
  auto raised = [] {
    set_limit(64);
    auto up = raise_descriptor_limit(100);
    auto down = raise_descriptor_limit(50);
    rlimit limit{};
    getrlimit(RLIMIT_NOFILE, &limit);
    auto too_high = raise_descriptor_limit(limit.rlim_max + 1).now;
    return up.before == 64 && up.now == 100 && down.now == 100 && too_high == limit.rlim_max ? 0 : 1;
  };
  CAF_CHECK_EQUAL(in_a_child(raised), 0);
}

CAF_TEST(reserved descriptors are recognized by their numbers) {
  auto known = [] {
    set_limit(64); // a quarter of 256, so the reserve is a quarter of 32
    auto small = !is_near_descriptor_limit(55, 32) && is_near_descriptor_limit(56, 32);
    set_limit(512);
    return small && !is_near_descriptor_limit(479, 32) && is_near_descriptor_limit(480, 32) ? 0 : 1;
  };
  CAF_CHECK_EQUAL(in_a_child(known), 0);
}

CAF_TEST(descriptor exhaustion is recognized by its error message) {
  auto recognized = [] {
    set_limit(0);
    auto file = open("/dev/null", O_RDONLY);
    auto reason = std::string{"IO error: x: "} + std::strerror(errno);
    set_limit(64); // Clang's sanitizer needs a pipe to check a virtual call
    return file < 0 && is_out_of_descriptors(reason) ? 0 : 1;
  };
  CAF_CHECK_EQUAL(in_a_child(recognized), 0);
  CAF_CHECK(!is_out_of_descriptors("No space left on device"));
}
