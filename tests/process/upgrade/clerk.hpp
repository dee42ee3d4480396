/// The durable actor in actors-2.tar.xz and actors-backup-2.tar.xz. The archives store its schema, so its types may only grow.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

#include "kommander/durable.hpp"

namespace archived {

/// True while a node writes an archive.
inline std::atomic<bool> is_writing = false;

/// Blocks until the node that writes an archive has stopped, so that the current input stays open.
inline void stay_open() {
  is_writing.wait(true);
}

/// Makes a clerk start some work.
struct task {
  std::string action;
  std::string text = {};
  std::string target = {}; ///< The receiver, or the key of a table row.
};
KOMMANDER_FIELDS(task, action, text, target)

struct note {
  std::string text;
};
KOMMANDER_FIELDS(note, text)

struct tick {};
KOMMANDER_FIELDS(tick)

/// A workflow. In the archives, its callers wait for `get_verdict`.
struct review {};
KOMMANDER_FIELDS(review)

struct get_verdict {};
KOMMANDER_FIELDS(get_verdict)

struct get_journal {};
KOMMANDER_FIELDS(get_journal)

struct get_file {
  std::string key;
};
KOMMANDER_FIELDS(get_file, key)

/// An effect with a result.
struct parcel {
  std::string text;
};
KOMMANDER_FIELDS(parcel, text)

/// An ordered effect.
struct telegram {
  std::string text;
};
KOMMANDER_FIELDS(telegram, text)

/// Records its inputs in a journal. Those that the archive's writer has handled start with "old". In the writer, a clerk
/// whose name starts with "stuck" hangs instead.
struct clerk {
  std::string journal;
  std::string verdict;
  std::int64_t ticks = 0;
  kommander::table<std::string, std::string> files;
  kommander::promise<std::string> decision; ///< Not in the archives.

  void on(const task& order, kommander::context& here);

  std::string on(const note& message, kommander::context& here) {
    if (message.text == "unwelcome" && is_writing)
      throw kommander::rejection{"not now"};
    record(here, message.text);
    return "noted " + message.text;
  }

  void on(const tick&, kommander::context& here) {
    record(here, "tick");
    if (++ticks == 2)
      here.cancel("periodic");
  }

  kommander::promise<std::string> on(const review&, kommander::context& here) {
    record(here, "review");
    decision = here.make_promise<std::string>();
    return decision;
  }

  std::string on(const get_verdict&) const {
    if (verdict.empty())
      throw kommander::not_yet{};
    if (verdict == "denied")
      throw kommander::rejection{verdict};
    if (verdict == "buggy")
      throw std::out_of_range{verdict};
    return verdict;
  }

  std::string on(const get_journal&) const {
    return journal;
  }

  std::string on(const get_file& question) const {
    return files.get(question.key).value_or("");
  }

  void on(const kommander::outcome_of<note, std::string>& result, kommander::context& here) {
    record(here, describe(result));
  }

  void on(const kommander::outcome_of<review, std::string>& result, kommander::context& here) {
    record(here, describe(result));
  }

  void on(const kommander::outcome_of<get_verdict, std::string>& result, kommander::context& here) {
    record(here, describe(result));
  }

  void on(const kommander::outcome_of<parcel, std::string>& result, kommander::context& here) {
    record(here, result.is_unknown() ? "unknown: " + result.message.text : describe(result));
  }

private:
  static std::string describe(const auto& result) {
    if (result.ok())
      return result.value();
    return (result.is_applied() ? "failed: " : "rejected: ") + result.reason();
  }

  void record(const kommander::context& here, const std::string& text) {
    if (here.name().starts_with("stuck"))
      stay_open();
    if (!journal.empty())
      journal += ", ";
    journal += is_writing ? "old " + text : text;
  }
};
KOMMANDER_FIELDS(clerk, journal, verdict, ticks, files, decision)
KOMMANDER_DURABLE(clerk, task, note, tick, review, get_verdict, get_journal, get_file)

inline void clerk::on(const task& order, kommander::context& here) {
  const auto& [action, text, target] = order;
  if (action == "send")
    here.send<clerk>(target, note{text});
  else if (action == "ask")
    here.ask<clerk>(target, note{text});
  else if (action == "ask for review")
    here.ask<clerk>(target, review{});
  else if (action == "ask for verdict")
    here.ask<clerk>(target, get_verdict{});
  else if (action == "decide")
    decision.deliver(verdict = text);
  else if (action == "remind")
    here.send_after(text, std::chrono::milliseconds{1}, note{text});
  else if (action == "remind in 1000 years")
    here.send_at(text, here.time() + std::chrono::years{1000}, note{text});
  else if (action == "tick")
    here.send_every("periodic", std::chrono::milliseconds{10}, tick{});
  else if (action == "ship")
    here.emit(text, parcel{text});
  else if (action == "wire")
    here.emit(telegram{text});
  else if (action == "cancel")
    here.cancel(text);
  else if (action == "file")
    files.put(target, text);
  else if (action == "destroy")
    here.destroy();
  else
    throw kommander::rejection{"unknown action " + action};
}

} // namespace archived
