#include "tests/process/harness/browser.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <map>

#include "kommander/text_encoding.hpp"
#include "tests/process/harness/cluster.hpp"

namespace process_test {

namespace {

constexpr const char* page_helpers = R"(
  const all = where => [...document.querySelectorAll(where)].filter(x => x.checkVisibility());
  const text = element => element.innerText.replace(/\s+/g, ' ').trim();)";

/// Returns a string of JSON and of JavaScript.
std::string literal_of(const std::string& text) {
  std::string result = "\"";
  for (auto c : text)
    result += c == '\n' ? "\\n" : c == '"' || c == '\\' ? std::string{'\\', c} : std::string{c};
  return result + '"';
}

/// Returns the first string with this name in a message, with its escapes except those of quotes. Empty: none.
std::string string_in(const std::string& message, const std::string& name) {
  auto head = '"' + name + "\":\"";
  auto at = message.find(head);
  std::string result;
  for (at = at == std::string::npos ? message.size() : at + head.size(); at < message.size() && message[at] != '"';
       ++at) {
    if (message[at] == '\\' && message[++at] != '"')
      result += '\\';
    result += message[at];
  }
  return result;
}

} // namespace

browser::browser(const std::string& address) {
  auto requests = scratch_ / "requests";
  ::mkfifo(requests.c_str(), 0600);
  auto command = "timeout 280 chromium --headless --disable-gpu --disable-dev-shm-usage --no-first-run "
                 "--disable-background-networking --no-proxy-server --remote-debugging-pipe --user-data-dir='"
                 + scratch_ / "profile" + (::geteuid() == 0 ? "' --no-sandbox" : "'") + " 3<'" + requests
                 + "' 4>&1 >/dev/null 2>&1";
  responses_.reset(popen(command.c_str(), "re"));
  requests_.reset(fopen(requests.c_str(), "we"));
  auto target = string_in(ask("Target.createTarget", R"("url":"about:blank")"), "targetId");
  auto session =
    string_in(ask("Target.attachToTarget", R"("flatten":true,"targetId":)" + literal_of(target)), "sessionId");
  session_ = R"(,"sessionId":)" + literal_of(session);
  ask("Runtime.enable");
  ask("Log.enable");
  ask("Emulation.setFocusEmulationEnabled", R"("enabled":true)");
  emulate(1280, "light");
  ask("Page.navigate", R"("url":)" + literal_of(address));
}

void browser::go(const std::string& fragment) {
  // The page draws the view in an earlier listener.
  await("location.hash === " + literal_of("#" + fragment)
        + " || new Promise(done => { addEventListener('hashchange', () => done(true)); location.hash = "
        + literal_of(fragment) + "; })");
}

void browser::await_text(const std::string& where, const std::string& text) {
  await("all(" + literal_of(where) + ").some(x => text(x).includes(" + literal_of(text) + "))");
}

void browser::await(const std::string& expression) {
  // Every DOM mutation reruns the check. The timer covers focus and layout changes, which are not mutations.
  auto waiting = "new Promise(done => { const end = value => { changes.disconnect(); done(value); };"
                 "const check = () => { try { const value = ("
                 + expression
                 + "); if (value) end(value); } catch {} };"
                   "const changes = new MutationObserver(check); setTimeout(end, 1000, false);"
                   "changes.observe(document, {subtree: true, childList: true, attributes: true, characterData: true});"
                   "check(); }).then(Boolean)";
  if (!eventually([&] { return value_of(waiting) == "true"; }))
    throw test_failure{"the page never fulfils " + expression + "\nIt shows: " + value_of("text(document.body)") + "\n"
                       + errors_};
}

std::string browser::value_of(const std::string& expression) {
  auto script = "(async () => {" + std::string{page_helpers} + "return String(await (" + expression + ")); })()";
  auto response = ask("Runtime.evaluate", R"("awaitPromise":true,"expression":)" + literal_of(script));
  return string_in(response, contains(response, "\"exceptionDetails\"") ? "description" : "value");
}

void browser::click(const std::string& where, const std::string& label) {
  // One script finds and clicks the element, because the layout can change before a mouse event arrives.
  await("all(" + literal_of(where) + ").filter(x => !x.disabled && text(x).replace(/ …$/, '') === " + literal_of(label)
        + ").some(x => { x.scrollIntoView({block: 'center'}); const box = x.getClientRects()[0];"
          "if (!x.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2))) return false;"
          "x.focus(); x.click(); return true; })");
}

void browser::type(const std::string& where, const std::string& text) {
  await("all(" + literal_of(where) + ").some(x => { x.focus(); x.select(); return x === document.activeElement; })");
  ask("Input.insertText", R"("text":)" + literal_of(text));
}

void browser::select(const std::string& where, const std::string& value) {
  await("all(" + literal_of(where) + ").some(x => { x.value = " + literal_of(value)
        + "; return x.selectedIndex >= 0 && x.dispatchEvent(new Event('change')); })");
}

void browser::press(const std::string& key) {
  static const std::map<std::string, int> codes{{"Tab", 9},   {"Enter", 13},     {"Escape", 27},    {"End", 35},
                                                {"Home", 36}, {"ArrowLeft", 37}, {"ArrowRight", 39}};
  auto fields = R"("key":)" + literal_of(key) + R"(,"windowsVirtualKeyCode":)" + std::to_string(codes.at(key));
  ask("Input.dispatchKeyEvent", fields + R"(,"type":"keyDown")" + (key == "Enter" ? R"(,"text":"\r")" : ""));
  ask("Input.dispatchKeyEvent", fields + R"(,"type":"keyUp")");
}

void browser::point_at(const std::string& where, double share) {
  auto place =
    value_of("(x => { x.scrollIntoView({block: 'center'}); const box = x.getBoundingClientRect();"
             "return `\"x\":${box.x + box.width * "
             + std::to_string(share) + "},\"y\":${box.y + box.height / 2}`; })(all(" + literal_of(where) + ")[0])");
  if (!place.starts_with("\"x\""))
    throw test_failure{"the page has no " + where};
  ask("Input.dispatchMouseEvent", R"("type":"mouseMoved",)" + place);
}

void browser::emulate(int width, const std::string& scheme) {
  ask("Emulation.setDeviceMetricsOverride",
      R"("height":800,"deviceScaleFactor":1,"mobile":false,"width":)" + std::to_string(width));
  ask("Emulation.setEmulatedMedia",
      R"("features":[{"name":"prefers-color-scheme","value":)" + literal_of(scheme) + "}]");
}

void browser::screenshot(const std::string& name) {
  if (const auto* directory = std::getenv("KOMMANDER_SCREENSHOTS")) {
    auto picture = string_in(ask("Page.captureScreenshot", R"("captureBeyondViewport":true)"), "data");
    std::ofstream{directory + ("/" + name) + ".png"} << kommander::from_base64(picture).value();
  }
}

/// Each message is JSON, and ends with a zero byte.
std::string browser::ask(const std::string& method, const std::string& fields) {
  auto request = R"({"id":1,"method":")" + method + R"(","params":{)" + fields + '}' + session_ + '}';
  fwrite(request.c_str(), 1, request.size() + 1, requests_.get());
  fflush(requests_.get());
  std::string message;
  for (auto c = fgetc(responses_.get()); c != EOF; c = fgetc(responses_.get())) {
    if (c != 0) {
      message += static_cast<char>(c);
      continue;
    }
    if (message.starts_with(R"({"id":)"))
      return message;
    if (contains(message, "Runtime.exceptionThrown") || contains(message, R"("source":"security")"))
      errors_ += message + "\n";
    message.clear();
  }
  throw test_failure{"the browser has ended"};
}

} // namespace process_test
