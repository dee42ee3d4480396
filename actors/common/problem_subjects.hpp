/// The subjects of the problems that the library itself adds to an `application_report`. Pure.
///
/// A subject determines the code of its finding, also on a node of another release, so its wording is frozen. One that
/// ends in a space is followed by a name.
#pragma once

#include "kommander/diagnosis.hpp"

namespace kommander {

namespace subjects {

inline constexpr const char* suspended_type = "Suspended type ";
inline constexpr const char* suspended_handler = "Suspended handler "; ///< Followed by "HANDLER of TYPE".
inline constexpr const char* suspended_actors = "Suspended actors of ";
inline constexpr const char* uncommitted_suspensions = "Uncommitted suspensions";
inline constexpr const char* no_actors_run = "No durable actors run";
inline constexpr const char* blocked_release = "The application release";
inline constexpr const char* repeated_kills = "Repeated kills";
inline constexpr const char* failing_handlers = "Failing handlers of ";
inline constexpr const char* slow_handler = "A slow handler";
inline constexpr const char* abandoned_threads = "Abandoned threads";
inline constexpr const char* dead_letters = "Dead letters of ";
inline constexpr const char* failing_effects = "Failing effects of ";
inline constexpr const char* hung_effect = "Hung calls of the effect ";
inline constexpr const char* waiting_messages = "Waiting messages of ";
inline constexpr const char* waiting_timers = "Waiting timers of ";
inline constexpr const char* message_backlog = "Message backlog of ";
inline constexpr const char* timer_backlog = "Timer backlog of ";
inline constexpr const char* effect_backlog = "Effect backlog of ";
inline constexpr const char* newer_states = "Actors of a newer release";
inline constexpr const char* unknown_requests = "Unknown requests";
inline constexpr const char* omitted_metrics = "Durable actor metrics";
inline constexpr const char* faulty_report = "The report of the application";
inline constexpr const char* outage = "Outage of "; ///< See `application_report::outages`.

} // namespace subjects

/// Returns `application_problem` for any other subject.
finding_code code_of_subject(std::string_view subject) noexcept;

/// True for the codes that come from application reports.
constexpr bool is_from_application(finding_code x) noexcept {
  return x == finding_code::application_problem
         || (x >= finding_code::application_outage && x <= finding_code::report_incomplete);
}

} // namespace kommander
