/// Headless Chromium with one page, driven through its DevTools protocol.
#pragma once

#include <cstdio>
#include <memory>
#include <string>

#include "tests/process/harness/basics.hpp"

namespace process_test {

/// Each function waits until the page allows it. After `timeout` it throws `test_failure` with the text of the page.
/// `where` is a CSS selector. Only visible elements count, and each run of white space counts as one blank.
class browser {
public:
  explicit browser(const std::string& address);

  /// Changes the address after the '#'.
  void go(const std::string& fragment);

  void await_text(const std::string& where, const std::string& text);

  /// Waits until a JavaScript expression is true. It may use `all(where)` and `text(element)`.
  void await(const std::string& expression);

  /// Returns the value of such an expression as a string.
  std::string value_of(const std::string& expression);

  /// Clicks the element with this text, when it is enabled and no other element covers it. A final " …" does not count.
  void click(const std::string& where, const std::string& label);

  /// Replaces the text of an input.
  void type(const std::string& where, const std::string& text);

  void select(const std::string& where, const std::string& value);

  /// `key`: "Tab", "Enter", "Escape", "End", "Home", "ArrowLeft" or "ArrowRight".
  void press(const std::string& key);

  /// Moves the mouse to a share of the width of an element. It does not wait.
  void point_at(const std::string& where, double share);

  /// `scheme`: "light" or "dark".
  void emulate(int width, const std::string& scheme);

  /// Saves the whole page as NAME.png, if the environment has a directory in KOMMANDER_SCREENSHOTS.
  void screenshot(const std::string& name);

  /// Returns the uncaught exceptions of scripts and the violations of the security policy, one in each line.
  [[nodiscard]] const std::string& errors() const noexcept {
    return errors_;
  }

private:
  std::string ask(const std::string& method, const std::string& fields = {});

  temporary_directory scratch_;
  std::unique_ptr<FILE, int (*)(FILE*)> responses_{nullptr, pclose};
  /// The browser ends when this stream closes, so no other child process may inherit it.
  std::unique_ptr<FILE, int (*)(FILE*)> requests_{nullptr, fclose};
  std::string session_;
  std::string errors_;
};

} // namespace process_test
